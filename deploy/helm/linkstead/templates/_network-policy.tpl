{{/* The NetworkPolicy of one role, for linkstead.workload. A rule with an empty `from` admits all peers. */}}
{{- define "linkstead.networkPolicy" -}}
{{- $root := .root }}
{{- $policy := $root.Values.networkPolicy -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .name }}
  labels: {{- include "linkstead.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "linkstead.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7792 }]
      from: {{ toJson ($policy.scrapers | default list) }}
    {{- range $port, $number := .ports }}
    - ports:
        - { port: {{ $number }} }
        {{- if and (eq $port "tcp") $root.Values.linkd.quic }}
        - { port: {{ $number }}, protocol: UDP }
        {{- end }}
      {{- if eq $port "ops" }}
      from:
        - podSelector:
            matchLabels: {{- include "linkstead.selector" (dict "root" $root "component" "control") | nindent 14 }}
        {{- range $policy.operators }}
        - {{ toJson . }}
        {{- end }}
      {{- else if eq $port "http" }}
      from: {{ toJson ($policy.console | default list) }}
      {{- else if not (has $port (list "tcp" "websocket")) }}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: linkstead
              app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
      {{- end }}
    {{- end }}
    {{- range $policy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
