{{- with (.Values.auth | default dict).users }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "tsq.metadata" (list $ "nsqd-users") | nindent 2 }}
stringData:
  users.toml: |
    {{- range . }}
    [[users]]
    name = {{ toJson .name }}
    password_hash = {{ toJson .passwordHash }}
    authorizations = [
      {{- range .publishTo }}
      { topic = {{ toJson . }}, permissions = ["publish_only"] },
      {{- end }}
      {{- range .subscribeTo }}
      { topic = {{ toJson .topic }}, channels = {{ toJson .channels }}, permissions = ["subscribe"] },
      {{- end }}
      {{- range .queues }}
      { topic = {{ toJson . }}, channels = [".*"], permissions = ["declare", "subscribe_only"] },
      {{- end }}
      {{- range .manage }}
      { topic = {{ toJson . }}, channels = [".*"], permissions = ["manage", "subscribe"] },
      {{- end }}
    ]
    {{- end }}
{{- end }}
