{{/*
The UDP port of the clients' Service, or nothing.

A client-side patch, as in Helm 3, identifies a Service's ports by their numbers. If it adds or removes UDP 7710, it
also replaces or removes TCP 7710. An upgrade with such patches therefore does neither. Server-side apply, the default
of Helm 4, knows the protocols. Without a cluster, `lookup` finds nothing, as in a new installation.
*/}}
{{- define "linkstead.quicPort" -}}
{{- $linkd := .Values.linkd }}
{{- $name := printf "%s-clients" .Release.Name }}
{{- $service := lookup "v1" "Service" .Release.Namespace $name }}

{{- $current := 0 }}
{{- range dig "spec" "ports" list $service }}
{{- if eq .protocol "UDP" }}{{ $current = int .port }}{{ end }}
{{- end }}

{{- $isPatched := not (empty $service) }}
{{- range dig "metadata" "managedFields" list $service }}
{{- if and (eq .manager "helm") (eq .operation "Apply") (not (hasPrefix "v3" $.Capabilities.HelmVersion.Version)) }}
{{- $isPatched = false }}
{{- end }}
{{- end }}

{{- $wanted := 0 }}
{{- if $linkd.quic }}
{{- $wanted = int $linkd.quicPort | default $current | default (ternary 7713 7710 $isPatched) }}
{{- end }}

{{- if and $isPatched (eq $current 7710) (not $linkd.quic) }}
{{- $wanted = 7710 }}
{{- else if and $isPatched (ne (eq $current 7710) (eq $wanted 7710)) }}
{{- fail (printf "adding or removing UDP 7710 would also change TCP 7710 of the Service %s; leave linkd.quicPort empty, or see docs/guides/containers.md" $name) }}
{{- end }}
{{- with $wanted }}{{ . }}{{ end }}
{{- end }}
