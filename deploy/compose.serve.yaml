# Your game in one process, on PostgreSQL; see docs/guides/serve.md.
#   chmod g+rx config && chmod 640 config/serve.toml config/play.pem config/play.key
#   CONFIG_GID=$(id -g) GAME_IMAGE=my-game POSTGRES_PASSWORD=... docker compose -f compose.serve.yaml up --detach
# The folder `config` beside this file has serve.toml, and the clients' certificate as play.pem and play.key.
# serve.toml has this machine's settings, on top of the image's linkstead.toml. It must not be empty; list the sites
# of your game there: linkd.websocket.origins = ["https://game.example"]
# The image's user reads these files through their group, CONFIG_GID, because it refuses a key that all users can read.
name: linkstead-serve

services:
  game:
    image: ${GAME_IMAGE:?name the image of your game}
    command: [serve, --config, /etc/linkstead/serve.toml]
    restart: unless-stopped
    stop_grace_period: 45s
    read_only: true
    ulimits: { nofile: 65536 }
    group_add: ["${CONFIG_GID:-65532}"]
    volumes: ["./config:/etc/linkstead:ro"]
    # Clients and WebSocket; the console, and the probes with the metrics, only for this machine.
    ports: ["7710:7710", "7711:7711", "127.0.0.1:7751:7751", "127.0.0.1:7792:7792"]
    depends_on:
      postgres: { condition: service_healthy }
    environment:
      LINKSTEAD_NODE__PROBES: 0.0.0.0:7792
      LINKSTEAD_LINKD__LISTEN: 0.0.0.0:7710
      LINKSTEAD_LINKD__WS_LISTEN: 0.0.0.0:7711
      LINKSTEAD_LINKD__TLS__CERT: /etc/linkstead/play.pem
      LINKSTEAD_LINKD__TLS__KEY: /etc/linkstead/play.key
      LINKSTEAD_CONTROL__HTTP__LISTEN: 0.0.0.0:7751
      LINKSTEAD_CONTROL__HTTP__BEHIND_PROXY: "true"
      LINKSTEAD_CONTROL__HTTP__PUBLIC_URL: ${CONSOLE_URL:-http://127.0.0.1:7751}
      LINKSTEAD_PROVIDER__RECORDS__BACKEND: postgres
      # The image's linkstead.toml may name one for another database.
      LINKSTEAD_PROVIDER__RECORDS__PASSWORD_FILE: ""
      LINKSTEAD_PROVIDER__RECORDS__URL: postgres://postgres:${POSTGRES_PASSWORD:?choose a password}@postgres:5432/postgres?sslmode=disable

  postgres:
    image: postgres:15
    restart: unless-stopped
    environment: { POSTGRES_PASSWORD: "${POSTGRES_PASSWORD}" }
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres], interval: 2s, retries: 30 }

volumes:
  postgres:
