# One image for all commands, laid out as NSQ's: docker run <image> nsqd --lookupd-tcp-address=…
#
#   docker build --tag tsq .
#   docker run --publish 127.0.0.1:4150:4150 --publish 127.0.0.1:4151:4151 --volume nsqd:/data tsq

FROM node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci \
 && npm run tarballs \
 && npm install --global --prefix=/opt/tsq ./release/tsq-[0-9]*.tgz

FROM node:26-slim
# hadolint ignore=DL3008
RUN apt-get update \
 && apt-get install -y --no-install-recommends tini \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/tsq /usr/local
COPY contrib/docker/health.sh /usr/local/bin/tsq-health
# Compose files written for NSQ's image say /nsqd.
RUN ln -s /usr/local/bin/*nsq* / \
 && chmod 755 /usr/local/bin/tsq-health \
 && install --directory --owner=node --group=node /data
# The user "node", by a number that Kubernetes can check.
USER 1000:1000
# Where an nsqd without --data-path keeps its messages.
WORKDIR /data
VOLUME /data
EXPOSE 4150 4151 4160 4161 4171 7946 7946/udp
# The usual HTTP ports of nsqd, nsqlookupd and nsqadmin. With others, and for the tools: --no-healthcheck.
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s \
  CMD ["tsq-health", "4151/ping", "4161/ping", "4171/ping"]
# The kernel drops signals that PID 1 has no handler for, such as a SIGTERM while Node.js is still loading.
ENTRYPOINT ["tini", "-s", "--", "docker-entrypoint.sh"]
CMD ["nsqd"]
