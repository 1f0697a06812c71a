{{/*
"helm upgrade --reuse-values" ignores this chart's values.yaml. The templates therefore must work without any value
that the chart of version 0.5 lacks: they write (.Values.a).b, and repeat the defaults that are not empty.
*/}}

{{/* foxtail.name is the name of the StatefulSet, and the prefix of all other names. */}}
{{- define "foxtail.name" -}}
{{ .Values.fullnameOverride | default (list .Release.Name .Values.nameOverride | compact | join "-") }}
{{- end }}

{{- define "foxtail.gracePeriod" -}}
{{ .Values.terminationGracePeriodSeconds | default 3600 | int }}
{{- end }}

{{- define "foxtail.serviceType" -}}
{{ (.Values.service).type | default "ClusterIP" }}
{{- end }}

{{/*
foxtail.movingEndpoint is the address to which a stopping node redirects clients, or empty if the values have one. The
names of the pods resolve only in their own namespace, and the name of the Service only inside Kubernetes.
*/}}
{{- define "foxtail.movingEndpoint" -}}
{{- $isGiven := hasKey .Values.config "moving-endpoint" -}}
{{- range .Values.extraEnv }}{{ $isGiven = or $isGiven (eq .name "FOXTAIL_MOVING_ENDPOINT") }}{{ end -}}
{{- if $isGiven -}}
{{- else if eq (include "foxtail.serviceType" .) "ClusterIP" -}}
{{ include "foxtail.name" . }}.$(POD_NAMESPACE).svc:6379
{{- else -}}
none
{{- end -}}
{{- end }}

{{- define "foxtail.passwordSecret" -}}
{{ .Values.password.secretName | default (include "foxtail.name" .) }}
{{- end }}

{{/* foxtail.megabytes converts a size in Mi, Gi, mb or gb. The schema allows no other unit. */}}
{{- define "foxtail.megabytes" -}}
{{ mul (regexFind "^[0-9]+" . | atoi) (ternary 1024 1 (contains "g" (lower .))) }}
{{- end }}

{{/* foxtail.directive formats a value of config. YAML reads yes and no as booleans, and Helm all numbers as floats. */}}
{{- define "foxtail.directive" -}}
{{ if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}
{{- end }}

{{/* foxtail.validate refuses the mistakes that the schema cannot explain. */}}
{{- define "foxtail.validate" -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" (include "foxtail.name" .)) -}}
  {{- fail "the release name, or its override, names a Service and pods: start it with a letter, and use no dots and at most 52 characters" -}}
{{- end -}}
{{- if regexMatch "^v?0[.][1-5][.]" .Values.image.tag -}}
  {{- fail (printf "image.tag is %s, but this chart needs Foxtail 0.6 or newer" .Values.image.tag) -}}
{{- end -}}
{{- if and (regexMatch "^v?0[.]6[.]" .Values.image.tag) (eq (include "foxtail.movingEndpoint" .) "none") -}}
  {{- fail "this service.type needs Foxtail 0.7 or newer, or config.moving-endpoint" -}}
{{- end -}}
{{- $stop := add 20 (index .Values.config "shutdown-timeout" | default 10 | int) -}}
{{- if lt (include "foxtail.gracePeriod" . | int64) $stop -}}
  {{- fail (printf "terminationGracePeriodSeconds must be at least %d, for the preStop hook and shutdown-timeout" $stop) -}}
{{- end -}}
{{- if or (.Values.podLabels).app ((.Values.backup).podLabels).app -}}
  {{- fail "the label app is set by the chart, because the Services select the nodes by that label" -}}
{{- end -}}
{{- if (.Values.backup).schedule -}}
  {{- $to := required "backup.schedule needs backup.destination" .Values.backup.destination -}}
  {{- if not (or (hasPrefix "s3://" $to) .Values.backup.existingClaim .Values.extraVolumeMounts) -}}
    {{- fail "a directory as backup.destination needs backup.existingClaim or extraVolumeMounts" -}}
  {{- end -}}
{{- end -}}
{{- with .Values.maxmemory -}}
  {{- $needed := add (div (mul (include "foxtail.megabytes" .) 5) 4) 128 -}}
  {{- if gt $needed (include "foxtail.megabytes" $.Values.resources.memory | int64) -}}
    {{- fail (printf "maxmemory %s needs resources.memory of at least %dMi" . $needed) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.tls.requireClientCertificates (not .Values.tls.secretName) -}}
  {{- fail "tls.requireClientCertificates needs tls.secretName" -}}
{{- end -}}
{{- range $name, $_ := .Values.config -}}
  {{- if has $name (list "requirepass" "masterauth") -}}
    {{- fail (printf "config.%s would expose a password: use password.secretName or envSecrets" $name) -}}
  {{- end -}}
  {{- if has $name (list "join" "dir" "maxmemory" "port" "cluster-port" "http-port" "rest-port" "tls-port"
      "node-name" "cluster-seed" "cluster-size-file" "control-socket" "await-refill" "await-restore"
      "bind" "http-bind" "tls-cluster" "tls-auth-clients" "tls-cert-file" "tls-key-file" "tls-ca-cert-file") -}}
    {{- fail (printf "config.%s is set by the chart: see values.yaml" $name) -}}
  {{- end -}}
{{- end -}}
{{- end }}
