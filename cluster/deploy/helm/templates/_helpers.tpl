{{/* foxtail.join is the address of every pod, by the names that the headless Service provides. */}}
{{- define "foxtail.join" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-nodes:6379
{{- end -}}
{{- end }}

{{- define "foxtail.passwordSecret" -}}
{{ .Values.password.secretName | default .Release.Name }}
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
{{- if not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" .Release.Name) -}}
  {{- fail "the release name becomes the name of a Service: start it with a letter, and use no dots" -}}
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
      "bind" "http-bind" "tls-cluster" "tls-auth-clients" "tls-cert-file" "tls-key-file" "tls-ca-cert-file") -}}
    {{- fail (printf "config.%s is set by the chart: see values.yaml" $name) -}}
  {{- end -}}
{{- end -}}
{{- end }}
