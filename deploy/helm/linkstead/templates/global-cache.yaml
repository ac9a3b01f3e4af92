{{- define "linkstead.globalCacheConfig" }}
[global_cache]
listen = "{{ include "linkstead.wildcard" . }}:7730"
mode = "raft"

[global_cache.raft]
listen = "{{ include "linkstead.wildcard" . }}:7731"
data_dir = "/var/lib/linkstead/raft"
members = {{ include "linkstead.addresses" (dict "root" . "component" "global-cache" "replicas" .Values.globalCache.replicas "port" 7731 "named" true) }}
{{- end }}

{{- include "linkstead.workload" (dict
  "root" . "component" "global-cache" "command" "global-cache" "values" .Values.globalCache "raft" true
  "ports" (dict "ops" 7701 "providers" 7730 "raft" 7731)
  "settings" (include "linkstead.globalCacheConfig" .)) }}
