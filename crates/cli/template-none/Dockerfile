# The game's image, for `serve` or a cluster: docker build -t my-game .
# First copy the program `linkstead-server` from Linkstead's archive for Linux into this directory.
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/* && \
    install -d -o 65532 -g 65532 /var/lib/linkstead
COPY linkstead-server /usr/local/bin/linkstead-server
COPY game.toml /game/game.toml
COPY design /game/design
ENV LINKSTEAD_GAME_FILE=/game/game.toml
# Numeric, so that Kubernetes can verify `runAsNonRoot`.
USER 65532:65532
WORKDIR /var/lib/linkstead
# Without a database server, the records are here. Name the volume, so that the next container gets it:
# docker run --volume my-game:/var/lib/linkstead
VOLUME /var/lib/linkstead
# The exec form delivers SIGTERM to the server, which then stops gracefully.
ENTRYPOINT ["linkstead-server"]
# Mount the configuration and the certificates here. The project's own linkstead.toml is for loopback only.
CMD ["serve", "--config", "/etc/linkstead/serve.toml"]
