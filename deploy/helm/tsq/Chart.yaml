apiVersion: v2
name: tsq
description: A message platform compatible with NSQ, as one node or replicated over NATS JetStream
type: application
version: 0.9.0
appVersion: 0.9.0
# Node ids come from the pod index label.
kubeVersion: '>=1.28.0-0'
