# docker build -t orbit:0.10.0 .
# The Rust and runtime images must be based on Debian. The runtime's release must be at least as new as the builder's.
ARG NODE_IMAGE=docker.io/library/node:26-bookworm-slim
ARG RUST_IMAGE=docker.io/library/rust:1.100.1-slim-bookworm
ARG GO_IMAGE=docker.io/library/golang:1.27-bookworm
ARG RUNTIME_IMAGE=docker.io/library/debian:bookworm-slim

FROM ${NODE_IMAGE} AS ui
WORKDIR /ui
COPY ui/.npmrc ui/package.json ui/package-lock.json ./
RUN npm ci --omit=dev
COPY ui/ ./
RUN npm run build

FROM ${RUST_IMAGE} AS skeleton
WORKDIR /src
COPY . .
RUN sh node/packaging/skeleton /skeleton \
    && cp --parents node/packaging/env.sh node/packaging/profile-guided scripts/* /skeleton

FROM ${RUST_IMAGE} AS build
RUN apt-get update \
    && apt-get install --yes --no-install-recommends g++ libclang-dev make python3 \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
ENV CARGO_TARGET_DIR=/src/target
# PGO=0 builds without profile-guided optimisation. Each step has its own layer, so a failed build resumes there.
ARG PGO=1
# Source edits leave the skeleton unchanged, so RocksDB and the other dependencies of the first build stay cached.
COPY --from=skeleton /skeleton/ ./
RUN if [ "$PGO" = 0 ]; then cargo build --locked --profile production --package orbit-node --bin orbit; \
    else node/packaging/profile-guided instrument; fi
COPY . .
COPY --from=ui /ui/dist /bundle
ENV ORBIT_BUNDLE_DIR=/bundle
# COPY keeps modification times. Without touch, cargo would consider the compiled stubs current.
RUN find . -path ./target -prune -o -name '*.rs' -exec touch {} + \
    && if [ "$PGO" = 0 ]; then cargo build --locked --profile production --package orbit-node --bin orbit; \
    else node/packaging/profile-guided instrument; fi
RUN [ "$PGO" = 0 ] || node/packaging/profile-guided train
RUN if [ "$PGO" = 0 ]; then binary=target/production/orbit; else binary="$(node/packaging/profile-guided)"; fi \
    && strip -o /orbit "$binary"

FROM ${GO_IMAGE} AS relay
COPY workers/go /src/workers/go
COPY relay /src/relay
RUN CGO_ENABLED=0 go -C /src/relay build -trimpath -ldflags=-s -o /orbit-relay

FROM ${RUNTIME_IMAGE}
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates libstdc++6 \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 orbit \
    && useradd --uid 10001 --gid 10001 --no-log-init --home-dir /var/lib/orbit --shell /usr/sbin/nologin orbit \
    && install -d -o 10001 -g 10001 -m 0750 /var/lib/orbit
COPY LICENSE /usr/share/doc/orbit/copyright
# `--build-context build=DIR` takes DIR/orbit instead of compiling.
COPY --from=build /orbit /usr/bin/orbit
# Likewise, `--build-context relay=DIR` takes DIR/orbit-relay.
COPY --from=relay /orbit-relay /usr/bin/orbit-relay
ARG VERSION=0.10.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Orbit" \
    org.opencontainers.image.description="Durable workflow runtime" \
    org.opencontainers.image.licenses="Apache-2.0" \
    org.opencontainers.image.version="${VERSION}" \
    org.opencontainers.image.revision="${REVISION}"
ENV ORBIT_DATA_DIR=/var/lib/orbit
USER 10001:10001
VOLUME /var/lib/orbit
# HTTP, gRPC, peers, health and metrics.
EXPOSE 7400 7401 7402 7403
ENTRYPOINT ["/usr/bin/orbit"]
CMD ["server"]
