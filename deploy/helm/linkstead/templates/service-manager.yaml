{{- define "linkstead.serviceManagerConfig" }}
[service_manager]
listen = "{{ include "linkstead.wildcard" . }}:7720"
store = "raft"

[service_manager.raft]
listen = "{{ include "linkstead.wildcard" . }}:7721"
data_dir = "/var/lib/linkstead/raft"
members = {{ include "linkstead.addresses" (dict "root" . "component" "service-manager" "replicas" .Values.serviceManager.replicas "port" 7721 "named" true) }}
{{- end }}

{{- include "linkstead.workload" (dict
  "root" . "component" "service-manager" "command" "service-manager" "values" .Values.serviceManager "raft" true
  "ports" (dict "ops" 7700 "nodes" 7720 "raft" 7721)
  "settings" (include "linkstead.serviceManagerConfig" .)) }}
