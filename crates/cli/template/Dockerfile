# The production program, for `serve` or a cluster: docker build -t my-game .
# Cargo.toml must depend on Linkstead by git URL, or by a path inside this directory.
FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --release --no-default-features --features serve

FROM debian:bookworm-slim
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/target/release/my-game /usr/local/bin/my-game
COPY linkstead.toml /linkstead.toml
# A game with data tables also needs its files: COPY design /design
# Without a database server, `serve` has its records here. Name the volume, so that the next container gets it:
# docker run --volume my-game:/data
RUN install -d -o 10001 -g 10001 /data
VOLUME /data
# Numeric, so that Kubernetes can verify `runAsNonRoot`.
USER 10001:10001
# The exec form delivers SIGTERM to the provider, which then stops gracefully.
ENTRYPOINT ["/usr/local/bin/my-game"]
# It applies [profile.production] of linkstead.toml. Mount the certificates and passwords that the profile names.
CMD ["serve"]
