# Hub and peer in containers, for Podman and Docker.
# docs/operators/install.md and docs/volunteers/peer.md say how to build and run them.
FROM docker.io/library/rust:1.100-slim-bookworm AS source
WORKDIR /source
COPY . .

FROM source AS built-hub
RUN apt-get update && apt-get install --yes --no-install-recommends make
RUN cargo build --locked --release --package loop-hub --package loop-hubctl --package loop-peer --bins \
    && strip target/release/loop-hub target/release/hubctl target/release/loop-peer

FROM source AS built-peer
RUN cargo build --locked --release --package loop-peer --bins && strip target/release/loop-peer

FROM docker.io/library/debian:bookworm-slim AS loop-hub
# Mail servers, and who gives certificates (--acme), are trusted by these.
COPY --from=source /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# `hubctl restore` needs loop-peer.
COPY --from=built-hub /source/target/release/loop-hub /source/target/release/hubctl /source/target/release/loop-peer /usr/bin/
RUN useradd --system --create-home --home-dir /var/lib/loop-hub loop-hub \
    && install --directory --owner loop-hub /var/lib/loop-hub-state
# The hub notes there that it has run, so this container refuses to start again without its data.
ENV XDG_STATE_HOME=/var/lib/loop-hub-state
USER loop-hub
VOLUME /var/lib/loop-hub
ENTRYPOINT ["loop-hub", "--data-dir", "/var/lib/loop-hub"]

FROM docker.io/library/debian:bookworm-slim AS loop-peer
COPY --from=built-peer /source/target/release/loop-peer /usr/bin/
RUN useradd --system --create-home --home-dir /var/lib/loop-peer loop-peer
USER loop-peer
VOLUME /var/lib/loop-peer
ENTRYPOINT ["loop-peer", "--data-dir", "/var/lib/loop-peer"]
