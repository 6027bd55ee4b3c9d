{{- if and .Values.replication.enabled (not .Values.replication.servers) -}}
{{- /*
The NATS pods start in parallel, because none is ready without a quorum. Kubernetes then updates the highest ordinal even
while a lower one is down, so these hooks hold an upgrade or a rollback until the servers are healthy.

A rollback does not wait for the highest ordinal. That is where a bad upgrade stops, and it is replaced first.
*/ -}}
{{- $servers := include "tsq.natsServers" (list . "" 8222) | splitList "," -}}
{{- $upgrade := list "pre-upgrade" "wait-for-nats" $servers -}}
{{- $rollback := list "pre-rollback" "wait-for-nats-rollback" (initial $servers) -}}
{{- range list $upgrade $rollback }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "tsq.metadata" (list $ (index . 1)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ first . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "tsq.pod" $ | nindent 2 }}
  nodeSelector: {{ toJson $.Values.nsqd.nodeSelector }}
  tolerations: {{ toJson $.Values.nsqd.tolerations }}
  restartPolicy: Never
  # Less than Helm's default timeout.
  activeDeadlineSeconds: 240
  containers:
    - name: wait
      {{- include "tsq.image" $ | nindent 6 }}
      {{- include "tsq.container" $.Values.nsqadmin | nindent 6 }}
      command: [node, --eval, {{ $.Files.Get "files/wait-for-nats.cjs" | toJson }}]
      args: {{ prepend (last .) (include "tsq.domain" (list $ "nats")) | toJson }}
{{- end }}
{{- end }}
