{{- if .Values.nsqadmin.enabled -}}
{{- $nsqadmin := list . "nsqadmin" -}}
{{- $nsqd := list . "nsqd" -}}
{{- $login := (.Values.auth | default dict).nsqadminSecret -}}
{{- $mounted := dict "secrets" (append (.Values.nsqadmin.secrets | default list) $login | compact) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "tsq.metadata" $nsqadmin | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "tsq.selector" $nsqadmin | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "tsq.labels" $nsqadmin | nindent 8 }}
    spec:
      {{- include "tsq.pod" . | nindent 6 }}
      {{- with .Values.nsqadmin.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.nsqadmin.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      containers:
        - name: nsqadmin
          {{- include "tsq.image" . | nindent 10 }}
          {{- include "tsq.container" .Values.nsqadmin | nindent 10 }}
          args:
            - nsqadmin
            {{- range $i := until (int (max 1 (min 3 .Values.nsqd.replicas))) }}
            - --lookupd-http-address={{ include "tsq.name" $nsqd }}-{{ $i }}.{{ include "tsq.domain" $nsqd }}:4151
            {{- end }}
            {{- with $login }}
            - {{ printf "--nsqd-secret-file=/etc/tsq/secrets/%s/secret" . | quote }}
            {{- end }}
            {{- /* Logins protect it under any name. A configuration file may have logins, and flags would replace its names. */}}
            {{- if not (regexMatch `(?m)^--?(user|admin-user|operator-user|config)(=|$)` (.Values.nsqadmin.extraArgs | default list | join "\n")) }}
            {{- include "tsq.allowedHosts" $nsqadmin | nindent 12 }}
            {{- end }}
            {{- range .Values.nsqadmin.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - { name: http, containerPort: 4171 }
          # TCP, because extraArgs may enable HTTPS or a base path.
          readinessProbe:
            # With a credential and no logins of its own, nsqadmin listens on loopback, which the kubelet cannot reach.
            exec: { command: [bash, -c, ': </dev/tcp/127.0.0.1/4171'] }
          {{- if $mounted.secrets }}
          volumeMounts:
            {{- include "tsq.secretMounts" $mounted | nindent 12 }}
      volumes:
        {{- include "tsq.secretVolumes" $mounted | nindent 8 }}
          {{- end }}
---
# The web UI.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tsq.name" $nsqadmin }}
  labels:
    {{- include "tsq.labels" $nsqadmin | nindent 4 }}
spec:
  selector:
    {{- include "tsq.selector" $nsqadmin | nindent 4 }}
  ports:
    - { name: http, port: 4171 }
{{- end }}
