# The `linkstead` command. Build it in the root of the repository:
#   docker build -f deploy/Dockerfile -t linkstead .
# `--target server` also names a game in /game, and `--target bazaar` builds the example game's provider.

FROM rust:1.100-bookworm AS source
WORKDIR /src
COPY . .
# The build context has no .git. Pass `--build-arg LINKSTEAD_COMMIT=$(git rev-parse HEAD)` for `--version`.
ARG LINKSTEAD_COMMIT
# Cargo features, such as linkstead-cli/mongodb,linkstead-cli/quic. The bazaar gets the backends of the command.
ARG FEATURES

FROM source AS build
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    cargo build --locked --release -p linkstead-cli -p bazaar --features "$FEATURES" && \
    cp target/release/linkstead target/release/bazaar /usr/local/bin/

FROM node:26-bookworm-slim AS node

FROM debian:bookworm-slim AS runtime
# The CA certificates verify a database server and a JWKS endpoint. A new volume inherits its directory's owner.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libatomic1 && rm -rf /var/lib/apt/lists/* && \
    install -d -o 65532 -g 65532 /var/lib/linkstead /etc/linkstead/certs /etc/linkstead/private
# A number, so that Kubernetes can verify `runAsNonRoot`.
USER 65532:65532
WORKDIR /var/lib/linkstead
VOLUME /var/lib/linkstead

FROM runtime AS bazaar
COPY --from=build /usr/local/bin/bazaar /usr/local/bin/
ENTRYPOINT ["bazaar"]

FROM runtime AS server
# The rules of rooms in TypeScript run in Node.
COPY --from=node /usr/local/bin/node /usr/local/bin/
COPY --from=build /usr/local/bin/linkstead /usr/local/bin/
# Mount the game's folder here, or copy it in an image that starts from this one.
ENV LINKSTEAD_GAME_FILE=/game/game.toml
ENTRYPOINT ["linkstead"]
CMD ["run"]

FROM runtime AS linkstead
COPY --from=build /usr/local/bin/linkstead /usr/local/bin/
# Without a shell in between, so that SIGTERM reaches the node.
ENTRYPOINT ["linkstead"]
