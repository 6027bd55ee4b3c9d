{{/* Templates with a component take (list $ "nsqd"). */}}

{{- define "tsq.name" -}}
{{- $root := first . -}}
{{- if gt (len $root.Release.Name) 40 }}{{ fail "the release name must have at most 40 characters" }}{{ end -}}
{{ $root.Release.Name }}-{{ last . }}
{{- end }}

{{/* The DNS name of a component's headless service, below which each pod has its own. */}}
{{- define "tsq.domain" -}}
{{- $root := first . -}}
{{ include "tsq.name" . }}-pods.{{ $root.Release.Namespace }}.svc.{{ required "clusterDomain is empty" $root.Values.clusterDomain }}
{{- end }}

{{/* The three NATS servers with commas between them. Takes (list $ "nats://" 4222). */}}
{{- define "tsq.natsServers" -}}
{{- $nats := list (first .) "nats" -}}
{{- $servers := list -}}
{{- range $i := until 3 -}}
{{- $servers = append $servers (printf "%s%s-%d.%s:%d" (index $ 1) (include "tsq.name" $nats) $i (include "tsq.domain" $nats) (last $)) -}}
{{- end -}}
{{ join "," $servers }}
{{- end }}

{{/* The names of a component's Service. Listing any name keeps web pages from using a forwarded port under their own (DNS rebinding). */}}
{{- define "tsq.allowedHosts" -}}
{{- $root := first . -}}
{{- $name := include "tsq.name" . -}}
- --allowed-host={{ $name }}
- --allowed-host={{ $name }}.{{ $root.Release.Namespace }}
- --allowed-host={{ $name }}.{{ $root.Release.Namespace }}.svc
- --allowed-host={{ $name }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end }}

{{- define "tsq.selector" -}}
app.kubernetes.io/name: tsq
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "tsq.labels" -}}
{{ include "tsq.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{- define "tsq.metadata" -}}
name: {{ include "tsq.name" . }}
labels:
  {{- include "tsq.labels" . | nindent 2 }}
{{- end }}

{{- define "tsq.image" -}}
{{- $repository := required "image.repository is empty" .Values.image.repository -}}
{{- $image := printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) -}}
{{- /* Kubernetes would accept it, and replace a working pod with one that cannot start. */ -}}
{{- if not (regexMatch "^[^:@]+(:[^:@]+)?(@[^:@]+:[^:@]+)?$" (base $image)) -}}
{{- fail (printf "%s is not an image name: image.repository takes no tag, and image.tag is like 1.2 or 1.2@sha256:…" $image) -}}
{{- end -}}
image: {{ quote $image }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "tsq.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - {{ kindIs "string" . | ternary (dict "name" .) . | toJson }}
  {{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if ne (toString .Values.fixedUser) "false" }}
  runAsUser: 1000
  runAsGroup: 1000
  # New volumes, and those of NSQ, belong to root.
  fsGroup: 1000
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "tsq.container" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
resources: {{ toJson .resources }}
{{- end }}

{{- define "tsq.placement" -}}
{{- $values := (first .).Values -}}
{{- $own := get $values (last .) -}}
{{- $term := dict "topologyKey" $values.topologyKey "labelSelector" (dict "matchLabels" (include "tsq.selector" . | fromYaml)) -}}
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
affinity:
  podAntiAffinity:
    {{- if eq $values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {{ toJson $term }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {{ toJson $term }}
    {{- end }}
{{- end }}

{{- define "tsq.volumeClaim" -}}
metadata:
  name: data
spec:
  accessModes: [ReadWriteOnce]
  {{- with .storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: {{ quote .storage }}
{{- end }}

{{/* The bytes of a size such as 20Gi, or 0 for another notation. */}}
{{- define "tsq.bytes" -}}
{{- $units := dict "k" 1e3 "K" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $number := regexFind "^[0-9.]*" . -}}
{{ mulf $number (trimPrefix $number . | get $units | default 0) | int64 }}
{{- end }}

{{/* Whole secrets rather than subPath, which Kubernetes does not update. */}}
{{- define "tsq.secretMounts" -}}
{{- range $i, $name := .secrets | default list | uniq }}
- { name: secret-{{ $i }}, mountPath: {{ printf "/etc/tsq/secrets/%s" $name | quote }}, readOnly: true }
{{- end }}
{{- end }}

{{- define "tsq.secretVolumes" -}}
{{- range $i, $name := .secrets | default list | uniq }}
- { name: secret-{{ $i }}, secret: { secretName: {{ quote $name }} } }
{{- end }}
{{- end }}

{{- define "tsq.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "tsq.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "tsq.selector" . | nindent 6 }}
{{- end }}

{{/* --cluster-name allows 64 characters, and no dots. */}}
{{- define "tsq.clusterName" -}}
{{- if regexMatch "^[a-z0-9_-]{1,64}$" . }}{{ . }}{{ else }}{{ sha256sum . | trunc 16 }}{{ end -}}
{{- end }}
