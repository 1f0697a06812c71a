{{- $name := include "foxtail.name" . -}}
# The wanted number of members, which must equal the replicas of the StatefulSet. The nodes read the number from a
# volume, because a change of the pod template would restart every pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-cluster
  labels: {app: {{ quote $name }}}
data:
  size: {{ quote .Values.replicas }}
