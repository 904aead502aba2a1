{{/* These templates change an object in place, and their output is not used. Each takes the
top-level context and the object; the first one also takes the name of its file. */}}
{{ define "hostformat.values" }}
  {{ $v := (first .).Values }}
  {{ $object := index . 1 }}
  {{ $file := index . 2 }}
  {{ if eq $object.kind "Deployment" }}
    {{ include "hostformat.deployment" . }}
  {{ else if eq $file "base/webhook.yaml" }}
    {{ include "hostformat.webhooks" . }}
    {{ include "hostformat.earlierWebhooks" . }}
  {{ else if eq $file "crds/roles.yaml" "standalone/user-data-namespace.yaml" }}
    {{ merge $object.metadata (dict "annotations" (dict "helm.sh/resource-policy" "keep")) }}
  {{ else if eq $file "metal3/images.yaml" }}
    {{ set $object.data "images.yaml" (toYaml $v.controller.metal3Images) }}
  {{ else if eq (dir $file) "monitoring" }}
    {{ merge $object.metadata.labels ($v.monitoring.labels | default dict) }}
  {{ else if eq (dig "spec" "policyName" "" $object) "hostformat-agent-names" }}
    {{ set $object.spec "validationActions" $v.agents.validationActions }}
  {{ end }}
{{ end }}

{{ define "hostformat.deployment" }}
  {{ $top := first . }}
  {{ $v := $top.Values }}
  {{ $spec := (index . 1).spec }}
  {{ $pod := unset $spec.template.spec "nodeSelector" }}
  {{ $container := first $pod.containers }}
  {{ $own := get $v $container.name }}
  {{ $args := $container.args }}

  {{ set $spec "replicas" $own.replicas }}
  {{ range $field, $value := pick $v "affinity" "imagePullSecrets" "nodeSelector" "tolerations" }}
    {{ with $value }}{{ set $pod $field . }}{{ end }}
  {{ end }}
  {{ set $container "image" (printf "%s:%s" $v.image.repository ($v.image.tag | default $top.Chart.AppVersion)) }}
  {{ set $container "imagePullPolicy" $v.image.pullPolicy }}

  {{ if eq $container.name "webhook" }}
    {{ if $own.hostNetwork }}
      {{ set $pod "hostNetwork" true }}
      {{ set $spec.strategy "rollingUpdate" (dict "maxUnavailable" 1 "maxSurge" 0) }}
    {{ end }}
    {{ if ne $own.enforcement "deny" }}{{ $args = append $args (print "--enforcement=" $own.enforcement) }}{{ end }}
  {{ else }}
    {{ set (first $pod.volumes).configMap "name" (include "hostformat.userDataName" $top) }}
    {{ range $own.providers }}{{ $args = append $args (print "--providers=" .) }}{{ end }}
    {{ if not (dig "versions" true $own) }}{{ $args = append $args "--controllers=-machineconfiguration" }}{{ end }}
  {{ end }}
  {{ if $v.requireFormat }}{{ $args = append $args "--require-format" }}{{ end }}
  {{ set $container "args" (concat $args ($own.args | default list)) }}
{{ end }}

{{ define "hostformat.webhooks" }}
  {{ $top := first . }}
  {{ $v := $top.Values }}
  {{ $object := index . 1 }}
  {{ if not $v.webhook.ca }}
    {{ set $object.metadata "annotations" (dict "cert-manager.io/inject-ca-from" (print (include "hostformat.namespace" $top) "/hostformat-webhook")) }}
  {{ end }}
  {{ range $webhook := $object.webhooks }}
    {{ with $v.webhook.ca }}{{ set $webhook.clientConfig "caBundle" (b64enc .) }}{{ end }}
    {{ range ($top.Files.Get "_manifests/require-format/conditions.yaml" | fromYaml).webhooks }}
      {{ if and $v.requireFormat (eq .name $webhook.name) }}{{ set $webhook "matchConditions" .matchConditions }}{{ end }}
    {{ end }}
  {{ end }}
{{ end }}
