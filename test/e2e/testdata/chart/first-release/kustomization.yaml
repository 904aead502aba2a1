resources: [../../../../../manifests/standalone]
patches:
  - target: {kind: Deployment, name: hostformat-webhook}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --enforcement=warn-except-frozen}
  - target: {kind: Deployment, name: hostformat-controller}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --controllers=-machineconfiguration}
