# The bazaar on one machine: PostgreSQL, a service manager, a global cache, a gateway and two providers.
#   POSTGRES_PASSWORD=... docker compose -f deploy/compose.yaml up --build
# mongodb.env replaces PostgreSQL with MongoDB. See docs/guides/containers.md.
name: linkstead

x-linkstead: &linkstead
  build: { context: .., dockerfile: deploy/Dockerfile, target: linkstead, args: { FEATURES: "${FEATURES:-}" } }

x-node: &node
  restart: on-failure
  # Longer than node.grace.
  stop_grace_period: 35s
  read_only: true
  volumes: ["certs:/etc/linkstead/certs:ro"]

x-settings: &settings
  LINKSTEAD_NODE__SERVICE_MANAGER: service-manager:7720
  LINKSTEAD_NODE__TLS__DIR: /etc/linkstead/certs

x-provider: &provider
  <<: *node
  build: { context: .., dockerfile: deploy/Dockerfile, target: bazaar, args: { FEATURES: "${FEATURES:-}" } }
  command: [run]
  # Compose stops a service before those that it depends on.
  depends_on:
    global-cache: { condition: service_started }
    linkd: { condition: service_started }
    postgres: { condition: service_healthy }
    mongodb-setup: { condition: service_completed_successfully, required: false }

x-provider-settings: &provider-settings
  <<: *settings
  LINKSTEAD_PROVIDER__MESH__LISTEN: 0.0.0.0:7740
  LINKSTEAD_PROVIDER__RECORDS__GLOBAL_CACHE: service_manager
  LINKSTEAD_PROVIDER__RECORDS__BACKEND: ${RECORDS_BACKEND:-postgres}
  LINKSTEAD_PROVIDER__RECORDS__URL: ${RECORDS_URL:-postgres://postgres:${POSTGRES_PASSWORD:?choose a password}@postgres:5432/postgres?sslmode=disable}

# For a trial: each replica set has one member, and the servers have no login and publish no port.
x-mongodb: &mongodb
  image: mongo:8.0
  profiles: [mongodb]
  restart: on-failure

services:
  # Creates the certificates and the ticket key once. The nodes do not mount the volume with the signing keys.
  certs:
    <<: *linkstead
    volumes: ["certs:/etc/linkstead/certs", "private:/etc/linkstead/private"]
    entrypoint:
      - sh
      - -ec
      - |
        cd /etc/linkstead/private
        [ -e ca.key ] || linkstead cert init --dir .
        [ -e ticket-1.key ] || linkstead ticket keygen --kid 1 --dir .
        for node in service-manager=service-manager global-cache=global-cache linkd=linkd provider=game-1 provider=game-2; do
          id=$${node#*=}
          [ -e $$id.key ] || linkstead cert issue --dir . --role $${node%=*} --node $$id --name localhost
          cp -p $$id.pem $$id.key /etc/linkstead/certs
        done
        cp ca.pem ticket-1.pub /etc/linkstead/certs

  postgres:
    image: postgres:17
    deploy: { replicas: "${POSTGRES_REPLICAS:-1}" }
    restart: on-failure
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?choose a password}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD, pg_isready, --host, localhost], interval: 1s, retries: 60 }

  mongodb-config:
    <<: *mongodb
    command: mongod --configsvr --replSet mongodb-config --dbpath /data/db --port 27017 --bind_ip_all
    volumes: ["mongodb-config:/data/db"]

  mongodb-shard-1:
    <<: *mongodb
    command: mongod --shardsvr --replSet mongodb-shard-1 --dbpath /data/db --port 27017 --bind_ip_all
    volumes: ["mongodb-shard-1:/data/db"]

  mongodb-shard-2:
    <<: *mongodb
    command: mongod --shardsvr --replSet mongodb-shard-2 --dbpath /data/db --port 27017 --bind_ip_all
    volumes: ["mongodb-shard-2:/data/db"]

  mongodb-router:
    <<: *mongodb
    command: mongos --configdb mongodb-config/mongodb-config:27017 --bind_ip_all

  # Each step is repeated until its server responds, and changes nothing on a later start.
  mongodb-setup:
    <<: *mongodb
    depends_on: [mongodb-config, mongodb-shard-1, mongodb-shard-2, mongodb-router]
    entrypoint:
      - sh
      - -ec
      - |
        run() { until mongosh --quiet --host $$1 --eval "$$2"; do sleep 1; done; }
        for set in mongodb-config mongodb-shard-1 mongodb-shard-2; do
          run $$set "db.hello().setName || rs.initiate({_id: '$$set', members: [{_id: 0, host: '$$set:27017'}]})"
        done
        for set in mongodb-shard-1 mongodb-shard-2; do
          run mongodb-router "sh.addShard('$$set/$$set:27017')"
        done

  service-manager:
    <<: [*linkstead, *node]
    command: [service-manager]
    depends_on:
      certs: { condition: service_completed_successfully }
    volumes: ["certs:/etc/linkstead/certs:ro", "service-manager:/var/lib/linkstead"]
    environment:
      <<: *settings
      LINKSTEAD_NODE__ID: service-manager
      LINKSTEAD_SERVICE_MANAGER__LISTEN: 0.0.0.0:7720
      LINKSTEAD_SERVICE_MANAGER__STORE: redb
      LINKSTEAD_SERVICE_MANAGER__DATA_DIR: /var/lib/linkstead/data

  global-cache:
    <<: [*linkstead, *node]
    command: [global-cache]
    depends_on: [service-manager]
    environment:
      <<: *settings
      LINKSTEAD_NODE__ID: global-cache
      LINKSTEAD_NODE__HOST: global-cache
      LINKSTEAD_GLOBAL_CACHE__LISTEN: 0.0.0.0:7730

  linkd:
    <<: [*linkstead, *node]
    command: [linkd]
    depends_on: [service-manager]
    ports: ["127.0.0.1:7710:7710"]
    ulimits: { nofile: 65536 }
    environment:
      <<: *settings
      LINKSTEAD_NODE__ID: linkd
      LINKSTEAD_NODE__HOST: linkd
      LINKSTEAD_LINKD__LISTEN: 0.0.0.0:7710
      LINKSTEAD_LINKD__WS_LISTEN: "off"
      LINKSTEAD_LINKD__PROVIDER_LISTEN: 0.0.0.0:7712
      LINKSTEAD_LINKD__AUTH: ticket
      LINKSTEAD_LINKD__TICKET__KEYS: /etc/linkstead/certs/ticket-1.pub
      LINKSTEAD_LINKD__TLS__CERT: /etc/linkstead/certs/linkd.pem
      LINKSTEAD_LINKD__TLS__KEY: /etc/linkstead/certs/linkd.key

  game-1:
    <<: *provider
    environment:
      <<: *provider-settings
      LINKSTEAD_NODE__ID: game-1
      LINKSTEAD_NODE__HOST: game-1
      LINKSTEAD_PROVIDER__SERVER_ID: "1"

  game-2:
    <<: *provider
    environment:
      <<: *provider-settings
      LINKSTEAD_NODE__ID: game-2
      LINKSTEAD_NODE__HOST: game-2
      LINKSTEAD_PROVIDER__SERVER_ID: "2"

  # docker compose -f deploy/compose.yaml run --rm bots
  bots:
    build: { context: .., dockerfile: deploy/Dockerfile, target: bazaar, args: { FEATURES: "${FEATURES:-}" } }
    profiles: [tools]
    volumes: ["private:/etc/linkstead/private:ro"]
    command: >-
      bots --addrs linkd:7710 --bots 20 --seconds 5
      --tls-ca /etc/linkstead/private/ca.pem --ticket-key /etc/linkstead/private/ticket-1.key

volumes:
  certs:
  mongodb-config:
  mongodb-shard-1:
  mongodb-shard-2:
  private:
  postgres:
  service-manager:
