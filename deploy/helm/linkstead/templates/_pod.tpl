{{/* The pod template of one role, for linkstead.workload. */}}
{{- define "linkstead.pod" -}}
{{- $root := .root }}
{{- $values := .values -}}
metadata:
  labels: {{- include "linkstead.selector" . | nindent 4 }}
  annotations:
    checksum/config: {{ print .settings $values.config | sha256sum | quote }}
    {{- with $values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  terminationGracePeriodSeconds: {{ add .grace 5 }}
  enableServiceLinks: false
  automountServiceAccountToken: false
  imagePullSecrets: {{ toJson $root.Values.imagePullSecrets }}
  nodeSelector: {{ toJson $values.nodeSelector }}
  tolerations: {{ toJson $values.tolerations }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: {{ if $values.storage }}DoNotSchedule{{ else }}ScheduleAnyway{{ end }}
      # Otherwise a tainted node counts as an empty one, and no other node may take a second pod.
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels: {{- include "linkstead.selector" . | nindent 10 }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: { type: RuntimeDefault }
  {{- if .exitWatcher }}
  # A watcher in the provider's container would end with it.
  initContainers:
    - name: exit-watcher
      restartPolicy: Always
      {{- $watch := dict "name" "LINKSTEAD_WATCH_EXITS" "value" "/run/linkstead/exits" }}
      {{- include "linkstead.container" (set (omit . "env") "env" (append .env $watch)) | nindent 6 }}
      # With that variable, the game's `main` does not run. An image that ignores it needs these arguments.
      args: [watch-exit, --config, /etc/linkstead/config/values.toml, --config, /etc/linkstead/config/chart.toml]
      resources: {{ toJson $values.exitWatcherResources }}
  {{- end }}
  containers:
    - name: node
      {{- include "linkstead.container" . | nindent 6 }}
      args: [{{ .command }}, --config, /etc/linkstead/config/values.toml, --config, /etc/linkstead/config/chart.toml]
      ports:
        - { name: probes, containerPort: 7792 }
        {{- range $port, $number := .ports }}
        - { name: {{ $port }}, containerPort: {{ $number }} }
        {{- end }}
      # A store may need minutes for its repair after a crash.
      startupProbe:
        httpGet: { path: /livez, port: probes }
        periodSeconds: 1
        failureThreshold: 600
      livenessProbe:
        httpGet: { path: /livez, port: probes }
        periodSeconds: 10
        timeoutSeconds: 5
      # It must fail within the propagation stage.
      readinessProbe:
        httpGet: { path: /readyz, port: probes }
        periodSeconds: 1
        failureThreshold: 2
        # A Parallel StatefulSet may ignore minReadySeconds, so the probe waits instead.
        {{- if eq .command "control" }}
        # All instances fail it together when their registry does, and must then return at once.
        initialDelaySeconds: {{ int $values.minReadySeconds }}
        {{- else }}
        successThreshold: {{ max 1 (int $values.minReadySeconds) }}
        {{- end }}
      resources: {{ toJson $values.resources }}
  volumes:
    - name: config
      configMap: { name: {{ .name }} }
    {{- range $dir, $secret := .secrets }}
    # Mode 0440: a node refuses a key that other users can read.
    - name: {{ $dir }}
      secret: { secretName: {{ $secret | quote }}, defaultMode: 288 }
    {{- end }}
    {{- if .exitWatcher }}
    - { name: exits, emptyDir: {} }
    {{- end }}
    {{- range $values.volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{/* What the containers of a pod have in common. */}}
{{- define "linkstead.container" -}}
{{- $root := .root }}
{{- $values := .values -}}
image: {{ include "linkstead.image" (dict "root" $root "component" .component "image" ($values.image | default $root.Values.image)) | quote }}
env:
  - name: LINKSTEAD_NODE__ID
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  - name: LINKSTEAD_NODE__HOST
    valueFrom: { fieldRef: { fieldPath: status.podIP } }
  {{- range concat (.env | default list) $values.env }}
  - {{ toJson . }}
  {{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  - { name: config, mountPath: /etc/linkstead/config }
  {{- range $dir, $_ := .secrets }}
  - { name: {{ $dir }}, mountPath: /etc/linkstead/{{ $dir }} }
  {{- end }}
  {{- if $values.storage }}
  - { name: data, mountPath: /var/lib/linkstead }
  {{- end }}
  {{- if .exitWatcher }}
  - { name: exits, mountPath: /run/linkstead }
  {{- end }}
  {{- range $values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
