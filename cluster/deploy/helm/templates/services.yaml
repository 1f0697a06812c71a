# The address for clients. The Service leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {app: {{ quote .Release.Name }}}
spec:
  selector: {app: {{ quote .Release.Name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: rest, port: 8079}
    - {name: http, port: 9121}
---
# The names of the pods. The nodes need each other to become ready, so the names must resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {app: {{ quote .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ quote .Release.Name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: nodes, port: 16379}
