{{- $nsqd := list . "nsqd" -}}
{{- $name := include "tsq.name" $nsqd -}}
{{- $domain := include "tsq.domain" $nsqd -}}
{{- if and .Values.replication.servers (not .Values.replication.enabled) }}
{{- fail "replication.servers needs replication.enabled=true" }}
{{- end -}}
{{- /* An upgrade with --reuse-values has no defaults for newer values. */ -}}
{{- $auth := .Values.auth | default dict -}}
{{- $standby := dig "standby" true .Values.replication -}}
{{- $config := .Values.nsqd.config | default "" -}}
{{- $hasOwnMonitor := regexMatch `(?m)^\s*(--?)?replicate[-_](monitor|assume[-_]synced)\b` (append (.Values.nsqd.extraArgs | default list) $config | join "\n") -}}
{{- if and .Values.replication.servers (lt (len (.Values.replication.monitors | default list)) 3) (not .Values.replication.assumeSynced) (not $hasOwnMonitor) }}
{{- fail "replication.servers must have sync_interval: always. Name the monitoring ports of all servers in replication.monitors, so that nsqd can verify that, or vouch for it with replication.assumeSynced=true" }}
{{- end -}}
{{- if and $auth.users $auth.usersSecret }}
{{- fail "set either auth.users or auth.usersSecret" }}
{{- end -}}
{{- $usersSecret := ternary $auth.usersSecret (include "tsq.name" (list . "nsqd-users")) (empty $auth.users) -}}
{{- $httpAuth := and $usersSecret (dig "http" true $auth) -}}
{{- if and $httpAuth .Values.nsqadmin.enabled (not $auth.nsqadminSecret) }}
{{- fail "with users, the web UI needs auth.nsqadminSecret" }}
{{- end -}}
{{- if and $httpAuth .Values.monitoring.enabled (not $auth.monitoringSecret) }}
{{- fail "with users, monitoring needs auth.monitoringSecret" }}
{{- end -}}
{{- /* Clients send their passwords to every node that gossip lists, so with users, only nodes with the key may join. */ -}}
{{- $hasOwnKey := regexMatch `(?m)^\s*(--?)?gossip[-_]key[-_]file\b` (append (.Values.nsqd.extraArgs | default list) $config | join "\n") -}}
{{- $gossipSecret := $auth.gossipKeySecret -}}
{{- if and $usersSecret (not $gossipSecret) (not $hasOwnKey) }}
{{- $gossip := list . "nsqd-gossip" }}
{{- $gossipSecret = include "tsq.name" $gossip }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "tsq.metadata" $gossip | nindent 2 }}
data:
  {{- /* An upgrade keeps the key. */}}
  key: {{ lookup "v1" "Secret" .Release.Namespace $gossipSecret | dig "data" "key" (randBytes 32 | b64enc) | quote }}
---
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tsq.metadata" $nsqd | nindent 2 }}
data:
  nsqd.toml: {{ toJson $config }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "tsq.metadata" $nsqd | nindent 2 }}
spec:
  serviceName: {{ include "tsq.name" $nsqd }}-pods
  replicas: {{ .Values.nsqd.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "tsq.selector" $nsqd | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "tsq.labels" $nsqd | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $config | quote }}
    spec:
      {{- include "tsq.pod" . | nindent 6 }}
      {{- include "tsq.placement" $nsqd | nindent 6 }}
      # 5 s of preStop, 20 s of --shutdown-grace, and up to 30 s for nsqd to save and hand over its state.
      terminationGracePeriodSeconds: 60
      containers:
        - name: nsqd
          {{- include "tsq.image" . | nindent 10 }}
          {{- include "tsq.container" .Values.nsqd | nindent 10 }}
          # No command, which would replace the init process of the image.
          args:
            - nsqd
            - --config=/etc/tsq/config/nsqd.toml
            - --data-path=/data
            - --node-id=$(POD_INDEX)
            - --broadcast-address=$(POD_NAME).{{ $domain }}
            - --gossip-address=[$(POD_IP)]:7946
            - --gossip-join={{ $domain }}:7946
            # Pod addresses pass from one release to another.
            - --gossip-label={{ .Release.Namespace }}/{{ .Release.Name }}
            {{- if .Values.replication.enabled }}
            {{- if $standby }}
            - --replicate-standby
            {{- end }}
            {{- if .Values.replication.servers }}
            - {{ printf "--replicate-to=%s" (join "," .Values.replication.servers) | quote }}
            {{- with .Values.replication.monitors }}
            - {{ printf "--replicate-monitor=%s" (join "," .) | quote }}
            {{- end }}
            {{- if .Values.replication.assumeSynced }}
            - --replicate-assume-synced
            {{- end }}
            # Other releases may use the same account.
            - --cluster-name={{ printf "%s_%s" .Release.Namespace .Release.Name | include "tsq.clusterName" }}
            {{- else }}
            - --replicate-to={{ include "tsq.natsServers" (list . "nats://" 4222) }}
            - --replicate-monitor={{ include "tsq.natsServers" (list . "" 8222) }}
            {{- end }}
            {{- end }}
            {{- if $usersSecret }}
            - --auth-users-file=/etc/tsq/users/users.toml
            - --http-auth={{ ternary "false" "true" (empty $httpAuth) }}
            {{- end }}
            {{- if $gossipSecret }}
            - --gossip-key-file=/etc/tsq/gossip/key
            {{- end }}
            {{- /* Flags would replace the names in the configuration file. */}}
            {{- if not (or $httpAuth (regexMatch `(?m)^\s*allowed_hosts\b` $config)) }}
            {{- include "tsq.allowedHosts" $nsqd | nindent 12 }}
            {{- end }}
            {{- range .Values.nsqd.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            # For `tsq restore` in this pod. An emptyDir at /tmp would keep `kubectl drain` from evicting it.
            - { name: TMPDIR, value: /data }
          ports:
            - { name: tcp, containerPort: 4150 }
            - { name: http, containerPort: 4151 }
            - { name: https, containerPort: 4152 }
            - { name: gossip-tcp, containerPort: 7946 }
            - { name: gossip-udp, containerPort: 7946, protocol: UDP }
          # nsqd listens only after it has recovered or imported its data.
          startupProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Outlasts a NATS election.
          readinessProbe:
            httpGet: { path: /{{ .Values.nsqd.readiness | default "ready" }}, port: http }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 3
          lifecycle:
            # Services stop sending new connections before nsqd stops listening.
            preStop: { exec: { command: [sleep, '5'] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/tsq/config, readOnly: true }
            {{- if $usersSecret }}
            - { name: users, mountPath: /etc/tsq/users, readOnly: true }
            {{- end }}
            {{- if $gossipSecret }}
            - { name: gossip, mountPath: /etc/tsq/gossip, readOnly: true }
            {{- end }}
            {{- include "tsq.secretMounts" .Values.nsqd | nindent 12 }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- with $usersSecret }}
        - { name: users, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with $gossipSecret }}
        - { name: gossip, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- include "tsq.secretVolumes" .Values.nsqd | nindent 8 }}
  volumeClaimTemplates:
    - {{- include "tsq.volumeClaim" .Values.nsqd | nindent 6 }}
{{- /* A budget would not protect a single pod, but would forbid its eviction while it is not ready. */}}
{{- if gt (int .Values.nsqd.replicas) 1 }}
---
{{ include "tsq.disruptionBudget" $nsqd }}
{{- end }}
