{{- $name := include "foxtail.name" . -}}
{{- if (.Values.serviceAccount).create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Values.serviceAccount.name | default $name | quote }}
  labels: {app: {{ quote $name }}}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false # Foxtail does not use the Kubernetes API
{{- end }}
