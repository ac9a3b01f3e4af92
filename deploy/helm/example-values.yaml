# The bazaar with three providers and a control plane. The release lane renders these values and
# starts the result as processes.
image: { repository: registry.example/linkstead, tag: "0.2.0" }

linkd:
  tlsSecret: clients-tls
  websocketOrigins: ["https://game.example"]

providers:
  game:
    image: { repository: registry.example/bazaar, tag: "0.2.0" }
    replicas: 3
    firstServerId: 1

control:
  enabled: true
  replicas: 3
  publicUrl: https://console.example
  trustedProxies: ["10.244.0.0/16"]
  environment: prod

serviceMonitor:
  enabled: true
