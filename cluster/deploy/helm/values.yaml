# docs/operate/kubernetes.md explains how to install this chart.

# All objects are named after the release. In a dependency, set nameOverride, so that the names differ from those of the
# parent chart. Choose before the first start: another name means other volumes, and so an empty cluster.
nameOverride: "" # the name becomes RELEASE-nameOverride
fullnameOverride: "" # the whole name

# Number of nodes: 1, 3, 5 or 7. One node tolerates no failure, three tolerate one, and five tolerate two. A change
# restarts no pod.
replicas: 3

image:
  repository: foxtail # no image is published: build one, and push it to your registry
  tag: "" # default: the chart's appVersion
  pullPolicy: "" # default: that of Kubernetes
  pullSecrets: [] # names of Secrets

# The password comes from a Secret that you create, so that it appears in no values file and on no command line.
password:
  secretName: "" # default: the name of the other objects
  key: password

# TLS for clients, for the HTTP ports and between nodes. Choose before the first start: a later change needs downtime.
tls:
  secretName: "" # a Secret with tls.crt, tls.key and ca.crt; empty: no TLS
  requireClientCertificates: false

# The volume of each node. Kubernetes does not allow changing these values for an existing StatefulSet.
storage:
  size: 10Gi # room for two snapshots and the log
  className: "" # default: the cluster's default StorageClass

# Each node reserves this CPU and memory. The memory is also the container's limit.
resources:
  cpu: "1"
  cpuLimit: "" # default: none, because a throttled leader misses its heartbeats
  memory: 2Gi # in Mi or Gi

# Limit for the data, in mb or gb. A node needs 1.25 x maxmemory + 128 MB, and the chart checks that resources.memory
# suffices. Default: the nodes derive the limit from resources.memory.
maxmemory: ""

# "required" never puts two nodes on one machine, so a pod stays pending if there are too few machines.
# "preferred" also works on a test cluster with one machine. Use "required" in production.
spread:
  machines: preferred
  zones: preferred

affinity: {} # a podAntiAffinity replaces spread.machines
topologySpreadConstraints: [] # replaces spread.zones

# A terminating pod keeps running until the quorum survives without it, but at most for this time.
terminationGracePeriodSeconds: 3600

# With true, empty nodes wait for "foxtail control restore" instead of bootstrapping an empty cluster.
awaitRestore: false

annotations: {} # of the StatefulSet
podAnnotations: {}
podLabels: {}

# The Service for clients. With NodePort or LoadBalancer, a stopping node redirects no client, unless you set
# config.moving-endpoint to an address that all clients can reach.
service:
  type: ClusterIP
  # PreferClose (Kubernetes 1.31 or newer) sends clients to a pod in their own zone, which saves a round trip. Clients
  # then return to their zone's failed pod until that pod is unready.
  trafficDistribution: ""
  annotations: {}

# Further directives, such as {maxmemory-policy: allkeys-lru}.
# Set feature-level-max together with a new image.tag, to the minor number of the old version, such as 15 for 0.15.0.
# "helm rollback" then works until you release the level with the value 0.
config: {}

# A CronJob that runs "foxtail backup".
backup:
  schedule: "" # such as "0 3 * * *"; empty: no backups
  destination: "" # s3://BUCKET/PREFIX, or a directory below /backup
  existingClaim: "" # a PersistentVolumeClaim that the job mounts at /backup
  keep: "" # retention, such as 30d; default: unlimited
  timeoutSeconds: 21600 # ends a job that hangs, because that job would prevent all later ones
  resources: {}
  podAnnotations: {}
  podLabels: {}

# The remaining values apply to the nodes and to the backup job.

# The name of a Secret whose key "backup.key" holds age identities. Backups and the archive are then compressed and
# encrypted, so give both new destinations when you set this value or change the first identity.
backupKeySecret: ""

# Foxtail needs no permission in Kubernetes.
serviceAccount:
  create: false
  name: "" # default: the name of the other objects, or "default" without create
  annotations: {}

# These fields override the chart's, which satisfy the "restricted" Pod Security Standard. runAsUser, runAsGroup and
# fsGroup are 65532. An empty string omits a field, for platforms that assign the IDs themselves.
podSecurityContext: {}

nodeSelector: {}
tolerations: []
priorityClassName: ""

# Entries as in a pod's specification. An entry of extraEnv must not repeat a variable that the chart or config sets,
# because the server-side apply of Helm 4 refuses a repeated name.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Names of Secrets whose keys become environment variables, such as the credentials for backups to S3. Kubernetes
# ignores a key if the chart, config or extraEnv sets the same variable.
envSecrets: []
