# Three nsqd nodes and three NATS servers. Acknowledged messages survive the loss of any one machine.

nsqd:
  replicas: 3

replication:
  enabled: true
