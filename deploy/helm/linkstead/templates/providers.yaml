{{- define "linkstead.providerConfig" }}
[provider.mesh]
listen = "{{ include "linkstead.wildcard" . }}:7740"
{{- with .Values.database.backend }}

[provider.records]
backend = {{ toJson . }}
global_cache = "service_manager"
{{- end }}
{{- if (.Values.control).enabled }}

[provider.control]
address = "{{ .Release.Name }}-agents.{{ .Release.Namespace }}.svc:7752"
{{- with .Values.control.game }}
game = {{ toJson . }}
{{- end }}
{{- with .Values.control.environment }}
env = {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- $serverId := dict "fieldRef" (dict "fieldPath" "metadata.labels['apps.kubernetes.io/pod-index']") }}
{{- $env := list (dict "name" "LINKSTEAD_PROVIDER__SERVER_ID" "valueFrom" $serverId) }}
{{- if .Values.database.backend }}
{{- $url := dict "secretKeyRef" (dict "name" .Values.database.urlSecret "key" "url") }}
{{- $env = append $env (dict "name" "LINKSTEAD_PROVIDER__RECORDS__URL" "valueFrom" $url) }}
{{- end }}

{{- range $name, $set := .Values.providers }}
{{- $first := int $set.firstServerId }}
{{- range $otherName, $other := $.Values.providers }}
{{- $otherFirst := int $other.firstServerId }}
{{- if and (ne $name $otherName) (ge $first $otherFirst) (lt $first (add $otherFirst $other.replicas)) }}
{{- fail (printf "the providers %s and %s both have server id %d; change a firstServerId" $name $otherName $first) }}
{{- end }}
{{- end }}
{{- $settings := include "linkstead.providerConfig" $ }}
{{- $byDefault := dig "exitWatcher" true $.Values.defaults }}
{{- $exitWatcher := dig "exitWatcher" $byDefault $set }}
{{- if $exitWatcher }}
{{- $settings = print $settings "\n\n[provider.exit_watcher]\nsocket = \"/run/linkstead/exits\"" }}
{{- end }}
{{- include "linkstead.workload" (dict
  "root" $ "component" $name "command" "run" "values" $set "env" $env
  "ports" (dict "ops" 7703 "mesh" 7740)
  "settings" $settings "exitWatcher" $exitWatcher) }}
{{- end }}
