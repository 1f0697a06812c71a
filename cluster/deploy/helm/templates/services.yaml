{{- $name := include "foxtail.name" . -}}
# The address for clients. The Service leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {app: {{ quote $name }}}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ include "foxtail.serviceType" . }}
  {{- with (.Values.service).trafficDistribution }}
  trafficDistribution: {{ . }}
  {{- end }}
  selector: {app: {{ quote $name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: rest, port: 8079}
    - {name: http, port: 9121}
---
# The names of the pods. The nodes need each other to become ready, so the names must resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {app: {{ quote $name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ quote $name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: nodes, port: 16379}
