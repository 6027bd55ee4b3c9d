{{- $nsqd := list . "nsqd" -}}
# For producers: only pods that pass the probe in nsqd.readiness.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tsq.name" $nsqd }}
  labels:
    {{- include "tsq.labels" $nsqd | nindent 4 }}
spec:
  selector:
    {{- include "tsq.selector" $nsqd | nindent 4 }}
  ports:
    - { name: tcp, port: 4150 }
    - { name: http, port: 4151 }
    - { name: https, port: 4152 }
---
# For consumers, lookups and gossip: every pod, since one that refuses publishes still delivers.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tsq.name" $nsqd }}-pods
  labels:
    {{- include "tsq.labels" $nsqd | nindent 4 }}
spec:
  selector:
    {{- include "tsq.selector" $nsqd | nindent 4 }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - { name: tcp, port: 4150 }
    - { name: http, port: 4151 }
