{{/*
The ConfigMap, headless Service, StatefulSet and PodDisruptionBudget of one role. Every role is a StatefulSet,
because a pod's name is its node id and is in its certificate.

  component  the suffix of the names        command  the program's subcommand
  values     the role's values              ports    the container's ports by name, including `ops`
  settings   the role's TOML                secrets  further Secrets, by their directory under /etc/linkstead
  env        further variables
*/}}
{{- define "linkstead.workload" -}}
{{- $root := .root }}
{{- $values := mergeOverwrite (deepCopy $root.Values.defaults) (deepCopy .values) }}
{{- $image := $values.image | default $root.Values.image }}
{{- $name := printf "%s-%s" $root.Release.Name .component }}
{{- if gt (len $name) 52 }}{{ fail (printf "the name %s is longer than 52 characters; shorten the release's name" $name) }}{{ end }}
{{- $stop := $values.stop }}
{{- $grace := add $stop.propagation $stop.close $stop.drain $stop.save 3 }}
{{- $node := include "linkstead.nodeConfig" (dict "root" $root "ports" .ports "stop" $stop "grace" $grace) }}
{{- $settings := printf "%s\n%s\n" $node .settings }}
{{- $secrets := merge (dict "certs" ($values.certificatesSecret | default (printf "%s-certs" $name))) (.secrets | default dict) }}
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
spec:
  serviceName: {{ $name }}
  replicas: {{ int $values.replicas }}
  {{- with $values.firstServerId }}
  ordinals: { start: {{ int . }} }
  {{- end }}
  # A new Raft group bootstraps only once all its members have started.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int $values.minReadySeconds }}
  updateStrategy: { type: {{ $values.updateStrategy }} }
  selector:
    matchLabels: {{- include "linkstead.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "linkstead.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ print $settings $values.config | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ add $grace 5 }}
      enableServiceLinks: false
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson $root.Values.imagePullSecrets }}
      nodeSelector: {{ toJson $values.nodeSelector }}
      tolerations: {{ toJson $values.tolerations }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: {{ if $values.storage }}DoNotSchedule{{ else }}ScheduleAnyway{{ end }}
          labelSelector:
            matchLabels: {{- include "linkstead.selector" . | nindent 14 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: node
          image: {{ printf "%s:%s" (required (printf "%s has no image; set image.repository" .component) $image.repository) ($image.tag | default $root.Chart.AppVersion | toString) | quote }}
          args: [{{ .command }}, --config, /etc/linkstead/config/values.toml, --config, /etc/linkstead/config/chart.toml]
          env:
            - name: LINKSTEAD_NODE__ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: LINKSTEAD_NODE__HOST
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            {{- range concat (.env | default list) $values.env }}
            - {{ toJson . }}
            {{- end }}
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
          resources: {{ toJson $values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/linkstead/config }
            {{- range $dir, $_ := $secrets }}
            - { name: {{ $dir }}, mountPath: /etc/linkstead/{{ $dir }} }
            {{- end }}
            {{- if $values.storage }}
            - { name: data, mountPath: /var/lib/linkstead }
            {{- end }}
            {{- range $values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        {{- range $dir, $secret := $secrets }}
        # Mode 0440: a node refuses a key that other users can read.
        - name: {{ $dir }}
          secret: { secretName: {{ $secret | quote }}, defaultMode: 288 }
        {{- end }}
        {{- range $values.volumes }}
        - {{ toJson . }}
        {{- end }}
  {{- with $values.storage }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .size }} }
  {{- end }}
{{- end }}
