# The bazaar with three providers and a control plane. The release lane renders these values and
# starts the result as processes.
image: { repository: registry.example/linkstead, tag: "0.1.3" }

linkd:
  tlsSecret: clients-tls
  websocketOrigins: ["https://game.example"]
  config: |
    [linkd.login_queue]
    resumes_per_second = 1000

providers:
  game:
    image: { repository: registry.example/bazaar, tag: "0.1.3" }
    replicas: 3
    firstServerId: 1
    config: |
      [provider.overload]
      threshold = "20ms"
      overload = "40ms"

control:
  enabled: true
  replicas: 3
  publicUrl: https://console.example
  trustedProxies: ["10.244.0.0/16"]
  environment: prod

serviceMonitor:
  enabled: true
