# One node of Rollcall. Build from the root of the repository:
#   docker build -f cluster/Dockerfile -t rollcall:local .
# The base must be glibc and have Node 26.1 or newer; classic-level's prebuilt binary needs no compiler.
ARG BASE=node:26-bookworm-slim

# Prune intermediate images with: docker image prune --filter label=rollcall.stage
FROM ${BASE} AS build
LABEL rollcall.stage=build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --no-audit --no-fund --ignore-scripts
COPY tsconfig.json ./
COPY packaging/tsconfig.build.json packaging/rolldown.config.ts packaging/
COPY packaging/build.mjs packaging/build-stamp.mjs packaging/console-files.mjs packaging/
COPY packaging/descriptors.mjs packaging/sdk-bundle.ts packaging/
COPY proto proto
COPY src src
RUN npm run --silent build

FROM ${BASE} AS dependencies
LABEL rollcall.stage=dependencies
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --no-audit --no-fund --ignore-scripts

FROM ${BASE}
# The init for entrypoint.sh. It is optional, because a base may lack apt.
RUN if ! command -v tini && command -v apt-get; then \
  apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*; fi
# LevelDB and file I/O share libuv's thread pool, and its default of 4 threads is too small.
# MALLOC_ARENA_MAX stops glibc from keeping free memory in one arena per thread.
ENV NODE_ENV=production UV_THREADPOOL_SIZE=8 MALLOC_ARENA_MAX=1 ROLLCALL_ENDPOINTS=127.0.0.1:7400
WORKDIR /opt/rollcall
COPY --from=dependencies /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY package.json LICENSE ./
COPY cluster/entrypoint.sh cluster/
COPY proto proto
# Error messages refer to pages of the manual.
COPY docs docs
COPY cluster/n1.yaml cluster/n2.yaml cluster/n3.yaml /etc/rollcall/
# A named volume inherits this directory's owner, so the node can run without root. There is no
# VOLUME instruction, because an anonymous volume would hide a missing persistent one.
RUN mkdir -p /var/lib/rollcall && chown node:node /var/lib/rollcall
RUN ln -s /opt/rollcall/dist/cli/rollcall.cjs /usr/local/bin/rollcall
USER node
EXPOSE 7400 7401 7402 7403 7453/udp 7453/tcp
# A liveness check: it passes without a leader, because a lost quorum is no reason to restart.
# docker-compose.cluster.yml has the same script, and explains it.
HEALTHCHECK --interval=15s --timeout=5s --start-period=30s --retries=3 \
  CMD ["bash", "-c", "hash perl || exec node dist/cli/main.js status --timeout-ms 3000; \
  for at in ${ROLLCALL_ENDPOINTS//,/ }; do at=${at//[^[:alnum:]:._-]}; \
  perl -e 'alarm 3; shutdown STDIN, 1; getc' </dev/tcp/${at%:*}/${at##*:} && exit; \
  done; exit 1"]
ENTRYPOINT ["bash", "cluster/entrypoint.sh"]
CMD ["server", "--config", "/etc/rollcall/n1.yaml"]
