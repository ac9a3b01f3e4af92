{{- define "linkstead.selector" -}}
app.kubernetes.io/name: linkstead
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .component | quote }}
{{- end }}

{{- define "linkstead.labels" -}}
{{ include "linkstead.selector" . }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ .root.Chart.Name }}-{{ .root.Chart.Version }}
{{- end }}

{{/* The host of every listener. On Linux, the IPv6 wildcard accepts IPv4 too. */}}
{{- define "linkstead.wildcard" -}}
{{ if .Values.ipv4Only }}0.0.0.0{{ else }}[::]{{ end }}
{{- end }}

{{/* An image's name. YAML has already turned the tag 1.10 into 1.1; only an integer from --set is still as typed. */}}
{{- define "linkstead.image" -}}
{{- $repository := required (printf "%s has no image; set image.repository" .component) .image.repository }}
{{- $tag := ternary "" .image.tag (kindIs "invalid" .image.tag) }}
{{- if not (has (kindOf $tag) (list "string" "int64")) }}
{{- fail (printf "the image tag of %s was read as %v, not as text; put it in quotes, or use --set-string" .component $tag) }}
{{- end }}
{{- printf "%s:%s" $repository (toString $tag | default .root.Chart.AppVersion) }}
{{- end }}

{{/* A TOML array with each pod's address on a port. With `named`, an entry is POD=ADDRESS. */}}
{{- define "linkstead.addresses" -}}
{{- $set := printf "%s-%s" .root.Release.Name .component }}
{{- $all := list }}
{{- range $index := until (int .replicas) }}
{{- $pod := printf "%s-%d" $set $index }}
{{- $address := printf "%s.%s.%s.svc:%d" $pod $set $.root.Release.Namespace $.port }}
{{- $all = append $all (ternary (printf "%s=%s" $pod $address) $address (default false $.named)) }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The settings that every node has. */}}
{{- define "linkstead.nodeConfig" -}}
{{- $managers := dict "root" .root "component" "service-manager" "replicas" .root.Values.serviceManager.replicas "port" 7720 -}}
[node]
cluster = {{ toJson .root.Values.cluster }}
service_manager = {{ include "linkstead.addresses" $managers }}
ops = "{{ include "linkstead.wildcard" .root }}:{{ .ports.ops }}"
probes = "{{ include "linkstead.wildcard" .root }}:7792"
grace = "{{ .grace }}s"
# The linkstead.toml in a game's image has `true`.
insecure = false

[node.stop]
{{- range $stage, $seconds := .stop }}
{{ $stage }} = "{{ int $seconds }}s"
{{- end }}

[node.tls]
dir = "/etc/linkstead/certs"
{{- end }}
