# See docs/guides/containers.md.

# The name in the certificates and tickets.
cluster: linkstead

# The image of deploy/Dockerfile. None is published, so push it to your registry.
image:
  repository: ""
  # In quotes, because YAML reads 1.10 as the number 1.1.
  tag: ""
imagePullSecrets: []

# Pods listen on IPv4 and IPv6. Set this if the nodes' kernels have no IPv6, as with ipv6.disable=1.
ipv4Only: false

# Allows an upgrade that restarts a Raft member while another one is not ready.
skipRaftCheck: false

# A NetworkPolicy for each role. It needs a network plugin that enforces them. Egress stays open.
networkPolicy:
  enabled: false
  # Each list has peers as in a rule's `from`.
  # Peers of the ops ports, besides the control instances. Empty: none.
  operators: []
  # Peers of the probe ports, such as Prometheus. Empty: all.
  scrapers: []
  # Peers of the console, such as its Ingress. Empty: all.
  console: []
  # Further ingress rules for every role, such as for a game's HTTP routes or the ports of a service mesh.
  extraIngress: []

# Defaults for every role. A role or a set of providers overrides them under the same names.
defaults:
  # For the providers' sidecar.
  exitWatcherResources: { requests: { cpu: 10m, memory: 64Mi }, limits: { cpu: "1", memory: 256Mi } }
  # The Secret with ca.pem, and POD.pem and POD.key of each pod. Empty: RELEASE-ROLE-certs.
  certificatesSecret: ""
  # Seconds per stop stage. They determine node.stop, node.grace and terminationGracePeriodSeconds.
  stop: { propagation: 5, close: 2, drain: 15, save: 5 }
  # OnDelete leaves the restarts to `linkstead rollout run`.
  updateStrategy: RollingUpdate
  # How long a restarted pod must pass its readiness probe before it gets traffic and the next one stops.
  minReadySeconds: 10
  # Further configuration, as TOML. Addresses, ids and the stop stages are set by the chart.
  config: ""
  # Further variables, volumes and mounts, as in a pod.
  env: []
  volumes: []
  volumeMounts: []
  resources: {}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}

# The members of a Raft group are fixed at its first start; change them with `linkstead raft`.
serviceManager:
  replicas: 3
  storage: { size: 1Gi, className: "" }

globalCache:
  replicas: 3
  storage: { size: 10Gi, className: "" }

linkd:
  replicas: 3
  # Clients need longer to move than requests need to finish.
  stop: { drain: 60 }
  # ticket, jwt or module. Configure jwt in `config`. module, also spelled provider, is the game's own login, which a
  # project of `linkstead new` needs.
  auth: ticket
  # The Secret with the public ticket keys, and their names in it.
  ticketKeysSecret: ticket-keys
  ticketKeys: [ticket-1.pub]
  # The kubernetes.io/tls Secret that clients see. It may be empty if insecureClient is true.
  tlsSecret: ""
  # Accept plaintext, for a load balancer that terminates TLS.
  insecureClient: false
  # The origins of the pages that may connect over WebSocket, or "*". Empty: no WebSocket port.
  websocketOrigins: []
  # Also accept QUIC and WebTransport. It needs tlsSecret, an image with the feature linkstead-cli/quic, and a load
  # balancer that serves TCP and UDP.
  quic: false
  # The Service's UDP port, other than 7711. Empty: the one that it has, or else 7710, or 7713 where adding 7710 would
  # harm TCP 7710.
  quicPort: null
  service:
    type: LoadBalancer
    # Empty: PreferDualStack, or SingleStack with ipv4Only.
    ipFamilyPolicy: ""
    annotations: {}

# Sets of providers, by name. Use a second set for another major version or provider group.
providers: {}
#  game:
#    image: { repository: registry.example/my-game, tag: "1.0.0" }
#    replicas: 3
#    # The set uses this server id and the following ones. The ranges of two sets must not overlap.
#    firstServerId: 1
#    # A sidecar reports a crash at once, so that the players need not wait for the leases. It is on by default.
#    exitWatcher: true
#    config: |
#      [provider]
#      app_version = "1.0"

# The control plane and its console. The providers connect to it if it is enabled.
control:
  enabled: false
  replicas: 2
  # The console's address in a browser, such as https://console.example. Put an Ingress with TLS in front of the
  # Service RELEASE-console.
  publicUrl: ""
  # The addresses or networks of that Ingress, whose X-Forwarded-For is then used.
  trustedProxies: []
  registry:
    # db (PostgreSQL, MySQL or MongoDB) or redis. With memory, one replica uses `storage`.
    store: db
    # The Secret whose key `url` holds the registry's URL.
    urlSecret: control-registry
  storage: { size: 1Gi, className: "" }
  # The game and the environment under which the providers appear. Empty: the game's own name, and `cluster`.
  game: ""
  environment: ""
  # The port is plain HTTP. Use the type LoadBalancer only with annotations that make it end TLS.
  service:
    type: ClusterIP
    # Empty: the cluster's primary family only.
    ipFamilyPolicy: ""
    annotations: {}

database:
  # postgres, mysql or mongodb. Empty: the game has no records.
  backend: postgres
  # The Secret whose key `url` holds the database's URL.
  urlSecret: database

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
