{{- if and .Values.replication.enabled (not .Values.replication.servers) -}}
{{- $nats := list . "nats" -}}
{{- $config := tpl (.Files.Get "files/nats.conf") . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tsq.metadata" $nats | nindent 2 }}
data:
  nats.conf: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "tsq.metadata" $nats | nindent 2 }}
spec:
  serviceName: {{ include "tsq.name" $nats }}-pods
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "tsq.selector" $nats | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "tsq.labels" $nats | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $config | quote }}
    spec:
      {{- include "tsq.pod" . | nindent 6 }}
      {{- include "tsq.placement" $nats | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: nats
          image: {{ quote .Values.nats.image }}
          {{- include "tsq.container" .Values.nats | nindent 10 }}
          command: [nats-server, --config, /etc/nats/nats.conf]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The quotes keep NATS from reading a name such as 1st-nats-0 as a number.
            - { name: SERVER_NAME, value: '"$(POD_NAME)"' }
            # NATS hands over this many streams at a time if its disk becomes slow. The default is the number of cores.
            - { name: GOMAXPROCS, value: '16' }
          ports:
            - { name: client, containerPort: 4222 }
            - { name: cluster, containerPort: 6222 }
            - { name: monitor, containerPort: 8222 }
          startupProbe:
            httpGet: { path: '/healthz?js-enabled-only=true', port: monitor }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: '/healthz?js-enabled-only=true', port: monitor }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Rolling updates and evictions wait until this server has caught up on every stream.
          readinessProbe:
            httpGet: { path: /healthz, port: monitor }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # Lame duck mode moves stream leaders and clients to the other servers.
            preStop: { exec: { command: [nats-server, --signal, ldm=/data/nats.pid] } }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/nats, readOnly: true }
      volumes:
        - { name: config, configMap: { name: {{ include "tsq.name" $nats }} } }
  volumeClaimTemplates:
    - {{- include "tsq.volumeClaim" .Values.nats | nindent 6 }}
---
# The servers must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tsq.name" $nats }}-pods
  labels:
    {{- include "tsq.labels" $nats | nindent 4 }}
spec:
  selector:
    {{- include "tsq.selector" $nats | nindent 4 }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    # A NATS server speaks first, so a service mesh cannot detect the protocol from the client's bytes.
    - { name: client, port: 4222, appProtocol: tcp }
    - { name: cluster, port: 6222, appProtocol: tcp }
    - { name: monitor, port: 8222, appProtocol: http }
---
{{ include "tsq.disruptionBudget" $nats }}
{{- if .Values.nats.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "tsq.metadata" $nats | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "tsq.selector" $nats | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: tsq
              app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}
{{- end }}
