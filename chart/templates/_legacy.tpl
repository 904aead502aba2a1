{{/* What only upgrades from earlier releases need. */}}

{{/* The first chart installed into hostformat-system, whatever the namespace of the Helm release
was. Such an installation stays there, with its claims. */}}
{{ define "hostformat.namespace" }}
  {{- $installed := lookup "v1" "Service" "hostformat-system" "hostformat-webhook" }}
  {{- $owner := dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $installed }}
  {{- eq $owner .Release.Namespace | ternary "hostformat-system" .Release.Namespace }}
{{- end }}

{{/* Server-side apply cannot remove an entry of a webhook configuration, because cert-manager owns
its caBundle. Entries that only the cluster has stay, without rules, so that nothing calls them. */}}
{{ define "hostformat.earlierWebhooks" }}
  {{ $object := index . 1 }}
  {{ $names := list }}
  {{ range $object.webhooks }}{{ $names = append $names .name }}{{ end }}
  {{ range (lookup $object.apiVersion $object.kind "" $object.metadata.name).webhooks }}
    {{ if not (has .name $names) }}
      {{ $idle := set (omit (first $object.webhooks) "rules" "matchConditions") "name" .name }}
      {{ set $object "webhooks" (append $object.webhooks $idle) }}
    {{ end }}
  {{ end }}
{{ end }}

{{/* Fields that the CRDs lose on purpose. Without them, the first controller, which does not know
spec.suspend, starts no operation. */}}
{{ define "hostformat.retiredFields" }}.status.observedMachineGeneration .status.targets[].observedGeneration{{ end }}
