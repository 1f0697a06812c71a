# Three nodes in Kubernetes 1.30 or newer. Clients connect to foxtail:6379, or by HTTP to foxtail:8079;
# prometheus.yaml has the job that scrapes them.
#
#	kubectl create secret generic foxtail --from-literal=password=SECRET
#	kubectl apply -f cluster/deploy/kubernetes.yaml
#
# Set the image, the size of the volumes and the memory first. To upgrade, change the image:
# the pods restart one at a time, each when the previous one is ready.
apiVersion: v1
kind: Service
metadata:
  name: foxtail
  labels: {app: foxtail}
spec:
  selector: {app: foxtail}
  ports:
    - {name: redis, port: 6379}
    - {name: rest, port: 8079}
    - {name: http, port: 9121}
---
# The nodes' own names. They need each other to become ready, so the names hold before that.
apiVersion: v1
kind: Service
metadata:
  name: foxtail-nodes
  labels: {app: foxtail}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: foxtail}
  ports:
    - {name: redis, port: 6379}
    - {name: nodes, port: 16379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: foxtail
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: foxtail}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: foxtail
  labels: {app: foxtail}
spec:
  serviceName: foxtail-nodes
  replicas: 3
  podManagementPolicy: Parallel # a single node would wait for the others indefinitely
  selector:
    matchLabels: {app: foxtail}
  template:
    metadata:
      labels: {app: foxtail}
    spec:
      terminationGracePeriodSeconds: 30 # longer than preStop and shutdown-timeout together
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints: # a machine that fails takes one node with it
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: foxtail}
      containers:
        - name: foxtail
          image: foxtail:VERSION # the name and tag that you have given the image
          args: [--join, "foxtail-0.foxtail-nodes:6379,foxtail-1.foxtail-nodes:6379,foxtail-2.foxtail-nodes:6379"]
          env:
            - name: FOXTAIL_REQUIREPASS
              valueFrom:
                secretKeyRef: {name: foxtail, key: password}
            - {name: FOXTAIL_REST_PORT, value: "8079"}
            - {name: REDISCLI_AUTH, value: $(FOXTAIL_REQUIREPASS)} # for: kubectl exec foxtail-0 -- foxtail status
          ports:
            - {name: redis, containerPort: 6379}
            - {name: nodes, containerPort: 16379}
            - {name: rest, containerPort: 8079}
            - {name: http, containerPort: 9121}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle: # for some seconds, the service still sends new clients to a pod that is to end
            preStop:
              sleep: {seconds: 5}
          resources: # writes are refused before the limit is reached
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
