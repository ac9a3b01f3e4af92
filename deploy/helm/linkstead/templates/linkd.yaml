{{- define "linkstead.linkdConfig" }}
[linkd]
listen = "{{ include "linkstead.wildcard" .root }}:7710"
ws_listen = "{{ if .websocketOrigins }}{{ include "linkstead.wildcard" .root }}:7711{{ else }}off{{ end }}"
provider_listen = "{{ include "linkstead.wildcard" .root }}:7712"
auth = {{ .auth | replace "provider" "module" | toJson }}
insecure_client = {{ .insecureClient }}
{{- with .websocketOrigins }}

[linkd.websocket]
origins = {{ toJson . }}
{{- end }}
{{- if .quic }}

[linkd.quic]
enabled = true
{{- end }}
{{- if eq .auth "ticket" }}

[linkd.ticket]
keys = [{{ range .ticketKeys }}{{ printf "/etc/linkstead/tickets/%s" . | toJson }},{{ end }}]
{{- end }}
{{- if .tlsSecret }}

[linkd.tls]
cert = "/etc/linkstead/clients/tls.crt"
key = "/etc/linkstead/clients/tls.key"
{{- end }}
{{- end }}

{{- $linkd := .Values.linkd }}
{{- $secrets := dict }}
{{- if eq $linkd.auth "ticket" }}
{{- if not $linkd.ticketKeys }}{{ fail "tickets cannot be verified; list a key in linkd.ticketKeys, or change linkd.auth" }}{{ end }}
{{- $_ := set $secrets "tickets" $linkd.ticketKeysSecret }}
{{- end }}
{{- if $linkd.tlsSecret }}
{{- $_ := set $secrets "clients" $linkd.tlsSecret }}
{{- else if not $linkd.insecureClient }}
{{- fail "clients have no certificate; set linkd.tlsSecret, or linkd.insecureClient if the load balancer terminates TLS" }}
{{- end }}
{{- if and $linkd.quic (not $linkd.tlsSecret) }}{{ fail "QUIC is always encrypted; set linkd.tlsSecret" }}{{ end }}
{{- include "linkstead.workload" (dict
  "root" . "component" "linkd" "command" "linkd" "values" $linkd "secrets" $secrets
  "ports" (dict "ops" 7702 "tcp" 7710 "websocket" 7711 "providers" 7712)
  "settings" (include "linkstead.linkdConfig" (set (deepCopy $linkd) "root" .))) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-clients
  labels: {{- include "linkstead.labels" (dict "root" . "component" "clients") | nindent 4 }}
  annotations: {{ toJson $linkd.service.annotations }}
spec:
  type: {{ $linkd.service.type }}
  ipFamilyPolicy: {{ $linkd.service.ipFamilyPolicy | default (ternary "SingleStack" "PreferDualStack" (default false .Values.ipv4Only)) }}
  {{- if ne $linkd.service.type "ClusterIP" }}
  # Preserves the clients' addresses, which the gateways' limits need.
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{- include "linkstead.selector" (dict "root" . "component" "linkd") | nindent 4 }}
  ports:
    - { name: tcp, port: 7710 }
    {{- with include "linkstead.quicPort" . }}
    - { name: quic, port: {{ . }}, protocol: UDP, targetPort: 7710 }
    {{- end }}
    {{- if $linkd.websocketOrigins }}
    - { name: websocket, port: 7711 }
    {{- end }}
