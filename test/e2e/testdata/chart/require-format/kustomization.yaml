resources: [../../../../../manifests/standalone]
components: [../../../../../manifests/require-format]
