# One nsqd and the web UI. For three replicated nodes, add --values replicated.yaml.

image:
  # Build it from the repository's Dockerfile and push it to your registry. CRI-O needs the registry's host in the name.
  repository: tsq
  # The chart's appVersion if empty. To pin a digest: 1.2@sha256:...
  tag: ''
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

clusterDomain: cluster.local

# Runs the pods as user and group 1000. Set it to false where the platform assigns them, as OpenShift does.
fixedUser: true

# Keeps the pods of nsqd, and those of NATS, on different machines: required or preferred.
antiAffinity: required
topologyKey: kubernetes.io/hostname

nsqd:
  replicas: 1
  storage: 10Gi
  # The cluster's default if empty.
  storageClass: ''
  resources:
    requests: { cpu: 250m, memory: 512Mi }
  nodeSelector: {}
  tolerations: []
  # Which pods the Service of nsqd has: ready for producers, or delivering if consumers of partitioned topics use it too.
  readiness: ready
  # The contents of nsqd's TOML configuration file. A change restarts the pods.
  config: ''
  # More flags, which override the chart's.
  extraArgs: []
  # Secrets to mount, each at /etc/tsq/secrets/<name>. Refer to their files in config or extraArgs.
  secrets: []

# Logins. With users or usersSecret, clients need a password. A change of the users needs no restart.
auth:
  # Topics and channels are patterns. "subscribeTo" can also empty and delete its channels, and "manage" its topics. For example:
  #   - name: shop
  #     passwordHash: scrypt$16384$8$1$...   # from "tsq hash-password"
  #     publishTo: [orders]
  #     subscribeTo: [{ topic: invoices, channels: [shop] }]
  #     queues: [mail]   # for Queue, and the Python and Go libraries
  #     manage: []
  users: []
  # Instead: an existing Secret whose key users.toml has nsqd's [[users]]. Give applications permissions = ["publish_only"].
  usersSecret: ''
  # Whether the HTTP API needs a password too.
  http: true
  # An existing Secret whose key "secret" has name:password of the user that the web UI logs in as. Only "kubectl port-forward"
  # then reaches the web UI, until nsqadmin.extraArgs gives it logins of its own, or an --http-address.
  nsqadminSecret: ''
  # The same for Prometheus.
  monitoringSecret: ''
  # An existing Secret whose key "key" encrypts gossip; make one with "openssl rand -base64 32". With users, the chart
  # otherwise generates one. Set it if you use "helm template", as Argo CD does, which would generate a new key each time.
  gossipKeySecret: ''

replication:
  enabled: false
  # Keeps a second copy of each shard, so that a failover does not read the backlog.
  standby: true
  # URLs of an existing NATS cluster. If empty, the chart runs three servers.
  servers: []
  # The monitoring addresses of all those servers. nsqd verifies there that they have sync_interval: always.
  monitors: []
  # Vouches for that setting instead, if the pods cannot reach the monitoring ports.
  assumeSynced: false

nats:
  image: docker.io/library/nats:2.15.4-alpine
  storage: 20Gi
  storageClass: ''
  # JetStream's limit. Keep it below the size of the volume.
  maxFileStore: 16GB
  resources:
    requests: { cpu: 250m, memory: 512Mi }
  nodeSelector: {}
  tolerations: []
  # The servers have no login, so a NetworkPolicy admits only this release's pods.
  networkPolicy: true

nsqadmin:
  enabled: true
  resources:
    requests: { cpu: 50m, memory: 128Mi }
  nodeSelector: {}
  tolerations: []
  # Without logins, browsers may use only localhost, IP addresses and the Service's names. Add --allowed-host=<name> for an Ingress.
  extraArgs: []
  secrets: []

# A PodMonitor and the alert rules. Needs the Prometheus Operator.
monitoring:
  enabled: false
  # Labels by which your Prometheus selects them.
  labels: {}
