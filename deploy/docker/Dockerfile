# Build from the root of the repository: docker build -f deploy/docker/Dockerfile -t conclave:0.8.0 .

# The base needs glibc 2.34 or newer for lmdb. Its binary for Alpine is deleted below.
FROM node:26-trixie-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
# All native modules come with binaries, so no install script has to run.
RUN npm ci --ignore-scripts --no-audit
COPY . ./
RUN npm run build:package
RUN npm ci --ignore-scripts --no-audit --omit=dev --include=prod \
 && find node_modules -type f \( -name '*.map' -o -name '*.ts' -o -name '*.bare' -o -name '*.musl.node' \) -delete \
 && rm -rf node_modules/*/prebuilds/android-* node_modules/*/prebuilds/darwin-* \
           node_modules/*/prebuilds/ios-* node_modules/*/prebuilds/win32-*
RUN mkdir -p image/bin image/dist/package image/dist/server/cli volume \
 && mv dist/package/command dist/package/vendor image/dist/package \
 && mv dist/server/cli/main.js image/dist/server/cli \
 && mv node_modules package.json LICENSE NOTICE deploy/docker/health-check.mjs image \
 && ln -s ../dist/server/cli/main.js image/bin/conclave \
 && chmod a+x image/bin/conclave \
 && chmod -R a+rX image

FROM node:26-trixie-slim
# An init process collects the orphans of a command under `conclave lock`, which Node cannot.
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY --from=build /src/image /opt/conclave
COPY --from=build --chown=1000:1000 /src/volume /var/lib/conclave
ENV PATH=/opt/conclave/bin:$PATH \
    ETCD_DATA_DIR=/var/lib/conclave/data \
    ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCD_ADVERTISE_CLIENT_URLS=http://localhost:2379 \
    ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381
# Kubernetes can verify runAsNonRoot only for a numeric user.
USER 1000:1000
WORKDIR /var/lib/conclave
VOLUME /var/lib/conclave
EXPOSE 2379 2380 2381
HEALTHCHECK --interval=10s --timeout=10s --start-period=5m \
  CMD ["node", "/opt/conclave/health-check.mjs", "/readyz"]
# tini then also works below another init process, as with `docker run --init`.
ENV TINI_SUBREAPER=1
ENTRYPOINT ["tini", "--", "conclave"]
CMD ["server"]
