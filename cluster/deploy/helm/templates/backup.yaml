{{- $name := include "foxtail.name" . -}}
{{- $backup := .Values.backup | default dict -}}
{{- if $backup.schedule -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ trunc 45 $name }}-backup
  labels: {app: {{ quote $name }}}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: {{ $backup.timeoutSeconds | default 21600 | int }}
      template:
        metadata:
          labels: # not the label of the nodes, or the Services and the disruption budget would count this pod
            app: {{ $name }}-backup
            {{- with $backup.podLabels }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $backup.podAnnotations }}
          annotations: {{ toJson . }}
          {{- end }}
        spec:
          restartPolicy: Never
          {{- include "foxtail.pod" . | nindent 10 }}
          containers:
            - name: backup
              {{- include "foxtail.container" . | nindent 14 }}
              args:
                - backup
                - --from={{ $name }}:6379
                {{- with $backup.keep }}
                - {{ print "--keep=" . | quote }}
                {{- end }}
                {{- if .Values.backupKeySecret }}
                - --backup-key=/backup-key/backup.key
                {{- end }}
                {{- if .Values.tls.secretName }}
                - --tls
                - --cacert=/tls/ca.crt
                {{- end }}
                {{- if .Values.tls.requireClientCertificates }}
                - --cert=/tls/tls.crt
                - --key=/tls/tls.key
                {{- end }}
                - {{ quote $backup.destination }}
              env:
                - name: REDISCLI_AUTH
                  {{- include "foxtail.password" . | nindent 18 }}
                {{- with .Values.extraEnv }}{{ toYaml . | nindent 16 }}{{ end }}
              {{- with $backup.resources }}
              resources: {{ toJson . }}
              {{- end }}
              volumeMounts:
                {{- if $backup.existingClaim }}
                - {name: backup, mountPath: /backup}
                {{- end }}
                {{- include "foxtail.volumeMounts" . | nindent 16 }}
          volumes:
            {{- with $backup.existingClaim }}
            - name: backup
              persistentVolumeClaim: {claimName: {{ quote . }}}
            {{- end }}
            {{- include "foxtail.volumes" . | nindent 12 }}
{{- end }}
