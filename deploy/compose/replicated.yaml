# Three nsqd nodes, three NATS servers and the web UI: docker compose -f replicated.yaml up --wait
# Clients on this network use nsqd-1:4151, nsqd-2:4151 and nsqd-3:4151 as their nsqlookupd addresses.
# On one host this survives the loss of a container and its volume, but not of the host.
# Build the image first: docker build --tag tsq ../..
# Every service needs a stop_grace_period: without one, Podman 4.3 kills it at once.

name: tsq-replicated

x-nsqd: &nsqd
  image: ${TSQ_IMAGE:-tsq}
  command: [nsqd]
  depends_on: [nats-1, nats-2, nats-3]
  restart: unless-stopped
  stop_grace_period: 55s
  healthcheck:
    test: [CMD, tsq-health, 4151/ready]
    interval: 5s
    timeout: 5s
    start_period: 60s

x-nsqd-environment: &nsqd-environment
  TSQ_NSQD_DATA_PATH: /data
  # Keeps web pages from reaching the published ports under their own host names (DNS rebinding).
  TSQ_NSQD_ALLOWED_HOST: localhost
  TSQ_NSQD_GOSSIP_ADDRESS: 0.0.0.0:7946
  TSQ_NSQD_GOSSIP_JOIN: nsqd-1:7946,nsqd-2:7946,nsqd-3:7946
  TSQ_NSQD_REPLICATE_TO: nats://nats-1:4222,nats://nats-2:4222,nats://nats-3:4222
  TSQ_NSQD_REPLICATE_MONITOR: nats-1:8222,nats-2:8222,nats-3:8222
  TSQ_NSQD_REPLICATE_STANDBY: 'true'

x-nats: &nats
  image: docker.io/library/nats:2.15.4-alpine
  # Three servers and the leader's and standby's logs share the host's disk, so each server may grow by a fifth of its free space.
  # GOMAXPROCS is how many streams a server hands over at a time if its disk becomes slow.
  command:
    - sh
    - -ec
    - |
      stored=$$(du -sk /data | cut -f1)
      free=$$(df -Pk /data | awk 'END { print $$4 }')
      export MAX_FILE_STORE=$$(( ($${stored:?} + $${free:?} / 5) * 1024 ))
      export GOMAXPROCS=16
      exec nats-server --config /etc/nats/nats.conf
  # NATS does not exit while it looks up another server's name. By default, unanswered queries can outlast the grace period.
  # NATS repeats a failed lookup every second.
  dns_opt: ['timeout:1', 'attempts:1']
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    # Docker passes the host's proxy settings to containers, and BusyBox ignores no_proxy.
    test: [CMD, wget, -q, -Y, 'off', -O, /dev/null, 'http://127.0.0.1:8222/healthz']
    interval: 5s
    timeout: 5s
    start_period: 60s

services:
  nsqd-1:
    <<: *nsqd
    environment:
      <<: *nsqd-environment
      TSQ_NSQD_NODE_ID: '1'
      TSQ_NSQD_BROADCAST_ADDRESS: nsqd-1
    volumes: ['nsqd-1:/data']
    ports: ['127.0.0.1:4150:4150', '127.0.0.1:4151:4151']

  nsqd-2:
    <<: *nsqd
    environment:
      <<: *nsqd-environment
      TSQ_NSQD_NODE_ID: '2'
      TSQ_NSQD_BROADCAST_ADDRESS: nsqd-2
    volumes: ['nsqd-2:/data']
    ports: ['127.0.0.1:4250:4150', '127.0.0.1:4251:4151']

  nsqd-3:
    <<: *nsqd
    environment:
      <<: *nsqd-environment
      TSQ_NSQD_NODE_ID: '3'
      TSQ_NSQD_BROADCAST_ADDRESS: nsqd-3
    volumes: ['nsqd-3:/data']
    ports: ['127.0.0.1:4350:4150', '127.0.0.1:4351:4151']

  nats-1:
    <<: *nats
    environment: { SERVER_NAME: nats-1 }
    volumes: ['nats-1:/data', './nats.conf:/etc/nats/nats.conf:ro']

  nats-2:
    <<: *nats
    environment: { SERVER_NAME: nats-2 }
    volumes: ['nats-2:/data', './nats.conf:/etc/nats/nats.conf:ro']

  nats-3:
    <<: *nats
    environment: { SERVER_NAME: nats-3 }
    volumes: ['nats-3:/data', './nats.conf:/etc/nats/nats.conf:ro']

  nsqadmin:
    image: ${TSQ_IMAGE:-tsq}
    depends_on: [nsqd-1]
    command:
      - nsqadmin
      - --lookupd-http-address=nsqd-1:4151
      - --lookupd-http-address=nsqd-2:4151
      - --lookupd-http-address=nsqd-3:4151
      - --allowed-host=localhost
    ports: ['127.0.0.1:4171:4171']
    restart: unless-stopped
    stop_grace_period: 10s

  # Port 4450 is for producers, and 4550 for the consumers of partitioned topics. HTTP is on 4451 and 4551.
  # Start it with --profile balancer.
  haproxy:
    image: docker.io/library/haproxy:3.4-alpine
    profiles: [balancer]
    depends_on: [nsqd-1, nsqd-2, nsqd-3]
    restart: unless-stopped
    stop_grace_period: 10s
    ports:
      - 127.0.0.1:4450:4150
      - 127.0.0.1:4451:4151
      - 127.0.0.1:4550:4250
      - 127.0.0.1:4551:4251
    volumes: ['./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro']

  # Evaluates the alert rules. Start it with --profile monitoring.
  prometheus:
    image: docker.io/prom/prometheus:v3.17.0
    profiles: [monitoring]
    # Compose recreates a container for a new label, but not always for new targets in its config.
    labels: { tsq.targets: nsqd-1 nsqd-2 nsqd-3 }
    restart: unless-stopped
    stop_grace_period: 10s
    ports: ['127.0.0.1:9090:9090']
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../../contrib/prometheus/tsq-nsqd.rules.yml:/etc/prometheus/tsq-nsqd.rules.yml:ro
    configs:
      - { source: targets, target: /etc/prometheus/targets.yml }

configs:
  targets:
    content: "[{ targets: ['nsqd-1:4151', 'nsqd-2:4151', 'nsqd-3:4151'] }]"

volumes:
  nsqd-1:
  nsqd-2:
  nsqd-3:
  nats-1:
  nats-2:
  nats-3:
