{{/* The parts of a pod that the nodes and the backup job share. */}}

{{- define "foxtail.pod" -}}
enableServiceLinks: false
{{- if or (.Values.serviceAccount).create (.Values.serviceAccount).name }}
serviceAccountName: {{ .Values.serviceAccount.name | default (include "foxtail.name" .) | quote }}
{{- end }}
{{- $context := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532
    "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := .Values.podSecurityContext }}
  {{- $_ := set $context $field $value }}
  {{- if eq (toString $value) "" }}{{ $_ = unset $context $field }}{{ end }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "foxtail.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- with .Values.envSecrets }}
envFrom:
  {{- range . }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
{{- end }}
{{- end }}

{{- define "foxtail.password" -}}
valueFrom:
  secretKeyRef:
    name: {{ include "foxtail.passwordSecret" . | quote }}
    key: {{ quote .Values.password.key }}
{{- end }}

{{- define "foxtail.volumeMounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- if .Values.backupKeySecret }}
- {name: backup-key, mountPath: /backup-key, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}

{{- define "foxtail.volumes" -}}
- {name: tmp, emptyDir: {}}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440: readable by fsGroup
{{- end }}
{{- with .Values.backupKeySecret }}
- name: backup-key
  secret: {secretName: {{ quote . }}, defaultMode: 288, items: [{key: backup.key, path: backup.key}]}
{{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end }}
