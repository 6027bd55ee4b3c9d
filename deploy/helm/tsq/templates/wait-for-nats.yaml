{{- if and .Values.replication.enabled (not .Values.replication.servers) -}}
{{- $hook := list . "wait-for-nats" -}}
# The NATS pods start in parallel, because none is ready without a quorum. Kubernetes then updates the highest ordinal even
# while a lower one is down, so this hook holds the upgrade until all are healthy.
apiVersion: v1
kind: Pod
metadata:
  {{- include "tsq.metadata" $hook | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "tsq.pod" . | nindent 2 }}
  nodeSelector: {{ toJson .Values.nsqd.nodeSelector }}
  tolerations: {{ toJson .Values.nsqd.tolerations }}
  restartPolicy: Never
  # Less than Helm's default timeout.
  activeDeadlineSeconds: 240
  containers:
    - name: wait
      {{- include "tsq.image" . | nindent 6 }}
      {{- include "tsq.container" .Values.nsqadmin | nindent 6 }}
      command: [node, --eval, {{ .Files.Get "files/wait-for-nats.cjs" | toJson }}]
      args: {{ prepend (include "tsq.natsServers" (list . "" 8222) | splitList ",") (include "tsq.domain" (list . "nats")) | toJson }}
{{- end }}
