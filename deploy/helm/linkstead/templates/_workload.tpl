{{/*
The ConfigMap, headless Service, NetworkPolicy, StatefulSet and PodDisruptionBudget of one role. Every role is a
StatefulSet, because a pod's name is its node id and is in its certificate.

  component  the suffix of the names        command  the program's subcommand
  values     the role's values              ports    the container's ports by name, including `ops`
  settings   the role's TOML                secrets  further Secrets, by their directory under /etc/linkstead
  env        further variables              raft     whether the pods are a Raft group
  exitWatcher  whether the pods have that sidecar
*/}}
{{- define "linkstead.workload" -}}
{{- $root := .root }}
{{- $values := mergeOverwrite (deepCopy $root.Values.defaults) (deepCopy .values) }}
{{- $name := printf "%s-%s" $root.Release.Name .component }}
{{- if gt (len $name) 52 }}{{ fail (printf "the name %s is longer than 52 characters; shorten the release's name" $name) }}{{ end }}
{{- $stop := $values.stop }}
{{- $grace := add $stop.propagation $stop.close $stop.drain $stop.save 3 }}
{{- $node := include "linkstead.nodeConfig" (dict "root" $root "ports" .ports "stop" $stop "grace" $grace) }}
{{- $settings := printf "%s\n%s\n" $node .settings }}
{{- $secrets := merge (dict "certs" ($values.certificatesSecret | default (printf "%s-certs" $name))) (.secrets | default dict) }}
{{- $pod := include "linkstead.pod" (dict
  "root" $root "component" .component "command" .command "ports" .ports "env" .env
  "name" $name "values" $values "settings" $settings "secrets" $secrets "grace" $grace "exitWatcher" .exitWatcher) }}
{{- if and .raft (eq $values.updateStrategy "RollingUpdate") (not $root.Values.skipRaftCheck) }}
{{- include "linkstead.checkRaftUpgrade" (dict "namespace" $root.Release.Namespace "name" $name "checksum" (sha256sum $pod)) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "linkstead.labels" . | nindent 4 }}
data:
  # A node refuses an empty file.
  values.toml: {{ print "# From the Helm values.\n" $values.config | toJson }}
  chart.toml: | {{- $settings | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "linkstead.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Raft members must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "linkstead.selector" . | nindent 4 }}
  ports:
    - { name: probes, port: 7792 }
    {{- range $port, $number := .ports }}
    - { name: {{ $port }}, port: {{ $number }} }
    {{- end }}
{{- if ($root.Values.networkPolicy).enabled }}
---
{{ include "linkstead.networkPolicy" (dict "root" $root "component" .component "name" $name "ports" .ports) }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "linkstead.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "linkstead.selector" . | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "linkstead.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ sha256sum $pod | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int $values.replicas }}
  {{- with $values.firstServerId }}
  ordinals: { start: {{ int . }} }
  {{- end }}
  # No Raft member is ready without its peers, so OrderedReady would never start the second one.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int $values.minReadySeconds }}
  updateStrategy: { type: {{ $values.updateStrategy }} }
  selector:
    matchLabels: {{- include "linkstead.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  {{- with $values.storage }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ toJson .size }} }
  {{- end }}
{{- end }}
