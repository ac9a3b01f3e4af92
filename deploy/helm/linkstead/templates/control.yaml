{{- define "linkstead.controlConfig" }}
[control]
agents = "{{ include "linkstead.wildcard" .root }}:7752"
{{- if eq .registry.store "memory" }}
data_dir = "/var/lib/linkstead/control"
{{- end }}

[control.registry]
store = {{ toJson .registry.store }}

[control.cluster]
enabled = {{ ne .registry.store "memory" }}
listen = "{{ include "linkstead.wildcard" .root }}:7750"

[control.http]
listen = "{{ include "linkstead.wildcard" .root }}:7751"
behind_proxy = true
service_manager_ops = {{ .serviceManagerOps }}
public_url = {{ required "the console has no address; set control.publicUrl" .publicUrl | toJson }}
trusted_proxies = {{ toJson .trustedProxies }}
{{- end }}

{{- if (.Values.control).enabled }}
{{- $control := deepCopy .Values.control }}
{{- range $name := list "control" "console" "agents" }}
{{- if hasKey $.Values.providers $name }}{{ fail (printf "the control plane uses the name %s; rename this set of providers" $name) }}{{ end }}
{{- end }}
{{- $managers := dict "root" . "component" "service-manager" "replicas" .Values.serviceManager.replicas "port" 7700 }}
{{- $_ := set $control "serviceManagerOps" (include "linkstead.addresses" $managers) }}
{{- $env := list }}
{{- if eq $control.registry.store "memory" }}
{{- if gt (int $control.replicas) 1 }}
{{- fail "several control instances need a shared registry; set control.registry.store to db or redis" }}
{{- end }}
{{- else }}
{{- $_ := unset $control "storage" }}
{{- $url := dict "secretKeyRef" (dict "name" $control.registry.urlSecret "key" "url") }}
{{- $env = append $env (dict "name" "LINKSTEAD_CONTROL__REGISTRY__URL" "valueFrom" $url) }}
{{- /* The pod's address, because its DNS name is cached for a while after a restart. */}}
{{- $env = append $env (dict "name" "LINKSTEAD_CONTROL__CLUSTER__ADVERTISE" "value" "$(LINKSTEAD_NODE__HOST):7750") }}
{{- end }}
{{- include "linkstead.workload" (dict
  "root" . "component" "control" "command" "control" "values" $control "env" $env
  "ports" (dict "ops" 7704 "mesh" 7750 "http" 7751 "agents" 7752)
  "settings" (include "linkstead.controlConfig" (set (deepCopy $control) "root" .))) }}
---
# The providers dial this address. Unlike the headless Service, it leads only to ready instances.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-agents
  labels: {{- include "linkstead.labels" (dict "root" . "component" "agents") | nindent 4 }}
spec:
  selector: {{- include "linkstead.selector" (dict "root" . "component" "control") | nindent 4 }}
  ports:
    - { name: agents, port: 7752 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-console
  labels: {{- include "linkstead.labels" (dict "root" . "component" "console") | nindent 4 }}
  annotations: {{ toJson $control.service.annotations }}
spec:
  type: {{ $control.service.type }}
  {{- with $control.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{- include "linkstead.selector" (dict "root" . "component" "control") | nindent 4 }}
  ports:
    - { name: http, port: 7751 }
{{- end }}
