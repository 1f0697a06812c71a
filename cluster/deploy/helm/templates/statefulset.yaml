{{- include "foxtail.validate" . -}}
{{- $app := printf "{app: %q}" .Release.Name -}}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.secretName) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ $app }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # a single node would wait for the others indefinitely
  selector:
    matchLabels: {{ $app }}
  template:
    metadata:
      labels: {{ $app }}
    spec:
      terminationGracePeriodSeconds: {{ add 20 (index .Values.config "shutdown-timeout" | default 10 | int) }} # longer than preStop and shutdown-timeout together
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity: # two nodes on one machine would fail together
          {{- if eq .Values.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $app }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $app }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq .Values.spread.zones "required") }}
          labelSelector:
            matchLabels: {{ $app }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      containers:
        - name: foxtail
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args: [--join, {{ include "foxtail.join" . | quote }}]
          env:
            - name: FOXTAIL_REQUIREPASS
              valueFrom:
                secretKeyRef:
                  name: {{ include "foxtail.passwordSecret" . | quote }}
                  key: {{ quote .Values.password.key }}
            - {name: REDISCLI_AUTH, value: $(FOXTAIL_REQUIREPASS)} # for foxtail status in kubectl exec
            - {name: FOXTAIL_REST_PORT, value: "8079"}
            {{- with .Values.maxmemory }}
            - {name: FOXTAIL_MAXMEMORY, value: {{ quote . }}}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - {name: FOXTAIL_PORT, value: "0"}
            - {name: FOXTAIL_TLS_PORT, value: "6379"}
            - {name: FOXTAIL_TLS_CLUSTER, value: "yes"}
            - {name: FOXTAIL_TLS_AUTH_CLIENTS, value: {{ ternary "yes" "no" .Values.tls.requireClientCertificates | quote }}}
            - {name: FOXTAIL_TLS_CERT_FILE, value: /tls/tls.crt}
            - {name: FOXTAIL_TLS_KEY_FILE, value: /tls/tls.key}
            - {name: FOXTAIL_TLS_CA_CERT_FILE, value: /tls/ca.crt}
            {{- end }}
            {{- range $name, $value := .Values.config }}
            - name: FOXTAIL_{{ $name | upper | replace "-" "_" }}
              value: {{ include "foxtail.directive" $value | quote }}
            {{- end }}
          {{- with .Values.envSecrets }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: nodes, containerPort: 16379}
            - {name: rest, containerPort: 8079}
            - {name: http, containerPort: 9121}
          # A node that cannot serve closes its connections 1 s after /readyz starts to fail. The pod should have left
          # the Service when its clients reconnect.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 1
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle: # for a few seconds, the Service still sends new clients to a pod that is terminating
            preStop:
              sleep: {seconds: 5}
          resources: # writes are refused before the memory limit is reached
            requests: {cpu: {{ quote .Values.resources.cpu }}, memory: {{ .Values.resources.memory }}}
            limits: {memory: {{ .Values.resources.memory }}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440: readable by fsGroup
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
