# One nsqd and the web UI: docker compose -f single.yaml up --wait
# Clients on this network use nsqd-1:4151 as their nsqlookupd address.
# Build the image first: docker build --tag tsq ../..
# Every service needs a stop_grace_period: without one, Podman 4.3 kills it at once.

name: tsq

services:
  nsqd-1:
    image: ${TSQ_IMAGE:-tsq}
    command: [nsqd]
    environment:
      TSQ_NSQD_DATA_PATH: /data
      # Keeps web pages from reaching the published ports under their own host names (DNS rebinding).
      TSQ_NSQD_ALLOWED_HOST: localhost
      TSQ_NSQD_NODE_ID: '1'
      TSQ_NSQD_BROADCAST_ADDRESS: nsqd-1
      TSQ_NSQD_GOSSIP_ADDRESS: 0.0.0.0:7946
    volumes: ['nsqd-1:/data']
    # 4161 is nsqlookupd's port, and the default of a Queue. This nsqd answers lookups itself.
    ports: ['127.0.0.1:4150:4150', '127.0.0.1:4151:4151', '127.0.0.1:4161:4151']
    restart: unless-stopped
    stop_grace_period: 55s
    healthcheck:
      test: [CMD, tsq-health, 4151/ready]
      interval: 5s
      timeout: 5s
      start_period: 60s

  nsqadmin:
    image: ${TSQ_IMAGE:-tsq}
    depends_on: [nsqd-1]
    command: [nsqadmin, '--lookupd-http-address=nsqd-1:4151', '--allowed-host=localhost']
    ports: ['127.0.0.1:4171:4171']
    restart: unless-stopped
    stop_grace_period: 10s

  # Evaluates the alert rules. Start it with --profile monitoring.
  prometheus:
    image: docker.io/prom/prometheus:v3.17.0
    profiles: [monitoring]
    # Compose recreates a container for a new label, but not always for new targets in its config.
    labels: { tsq.targets: nsqd-1 }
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
    content: "[{ targets: ['nsqd-1:4151'] }]"

volumes:
  nsqd-1:
