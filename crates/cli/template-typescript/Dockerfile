# The game's image, for `serve` or a cluster: docker build -t my-game .
# First copy the program `linkstead` from Linkstead's archive for Linux into this directory.
FROM node:26-bookworm-slim AS build
WORKDIR /game
COPY . .
# It builds dist/ from the sources, so an image never has an earlier build.
RUN install linkstead /usr/local/bin/ && npm install && npm run check

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libatomic1 && rm -rf /var/lib/apt/lists/* && \
    install -d -o 65532 -g 65532 /var/lib/linkstead
# The rules of rooms run in Node. A game without rooms may delete this line.
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY linkstead /usr/local/bin/linkstead
COPY game.toml /game/game.toml
COPY linkstead.toml /game/linkstead.toml
COPY design /game/design
COPY --from=build /game/dist /game/dist
ENV LINKSTEAD_GAME_FILE=/game/game.toml
# Numeric, so that Kubernetes can verify `runAsNonRoot`.
USER 65532:65532
WORKDIR /var/lib/linkstead
# Without a database server, the records are here. Name the volume, so that the next container gets it:
# docker run --volume my-game:/var/lib/linkstead
VOLUME /var/lib/linkstead
# The exec form delivers SIGTERM to the server, which then stops gracefully.
ENTRYPOINT ["linkstead"]
# It applies [profile.production] of linkstead.toml. Mount the certificates and passwords that the profile names.
CMD ["serve"]
