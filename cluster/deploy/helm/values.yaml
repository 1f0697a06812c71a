# docs/operate/kubernetes.md explains how to install this chart. All objects are named after the release.

# Number of nodes: 3, 5 or 7. Three nodes tolerate one failure, and five tolerate two.
replicas: 3

image:
  repository: foxtail # no image is published: build one, and push it to your registry
  tag: "" # default: the chart's appVersion
  pullSecrets: [] # names of Secrets

# The password comes from a Secret that you create, so that it appears in no values file and on no command line.
password:
  secretName: "" # default: the name of the release
  key: password

# TLS for clients, for the HTTP ports and between nodes. Choose before the first start: a later change needs downtime.
tls:
  secretName: "" # a Secret with tls.crt, tls.key and ca.crt; empty: no TLS
  requireClientCertificates: false

# The volume of each node. Kubernetes does not allow changing these values for an existing StatefulSet.
storage:
  size: 10Gi # room for two snapshots and the log
  className: "" # default: the cluster's default StorageClass

# Each node reserves this CPU and memory. The memory is also the container's limit. CPU has no limit, because a
# throttled leader misses its heartbeats.
resources:
  cpu: "1"
  memory: 2Gi # in Mi or Gi

# Limit for the data, in mb or gb. A node needs 1.25 x maxmemory + 128 MB, and the chart checks that resources.memory
# suffices. Default: the nodes derive the limit from resources.memory.
maxmemory: ""

# "required" never puts two nodes on one machine, so a pod stays pending if there are too few machines.
# "preferred" also works on a test cluster with one machine. Use "required" in production.
spread:
  machines: preferred
  zones: preferred

nodeSelector: {}
tolerations: []

# Further directives, such as {maxmemory-policy: allkeys-lru}.
config: {}

# Names of Secrets whose keys become environment variables, such as the credentials for backups to S3.
envSecrets: []
