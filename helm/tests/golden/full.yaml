---
# Source: orbit/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: orbit
      app.kubernetes.io/instance: "orbit"
      app.kubernetes.io/component: server
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7402}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: orbit
              app.kubernetes.io/instance: "orbit"
              app.kubernetes.io/component: server
    - ports: [{port: 7400}, {port: 7401}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: orbit
              app.kubernetes.io/instance: "orbit"
        - namespaceSelector:
            matchLabels:
              team: shop
    - ports: [{port: 7403}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: orbit
              app.kubernetes.io/instance: "orbit"

---
# Source: orbit/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: orbit
      app.kubernetes.io/instance: "orbit"
      app.kubernetes.io/component: server

---
# Source: orbit/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
automountServiceAccountToken: false

---
# Source: orbit/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
  annotations:
    example.com/internal: "true"
spec:
  type: NodePort
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/component: server
    # Removing this label from a pod stops new client connections to it.
    orbit/serving: "true"
  ports:
    - {name: http, port: 7400, targetPort: http, appProtocol: "https"}
    - {name: grpc, port: 7401, targetPort: grpc, appProtocol: "https"}
---
# Source: orbit/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: orbit-peers
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Nodes must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/component: server
  ports:
    - {name: http, port: 7400, targetPort: http, appProtocol: "https"}
    - {name: peer, port: 7402, targetPort: peer, appProtocol: tcp}
    - {name: health, port: 7403, targetPort: health, appProtocol: http}

---
# Source: orbit/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
spec:
  replicas: 5
  serviceName: orbit-peers
  # A node is not ready without a quorum, so an ordered start would never get past the first pod.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: orbit
      app.kubernetes.io/instance: "orbit"
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/component: server
        app.kubernetes.io/instance: orbit
        app.kubernetes.io/name: orbit
        orbit/serving: "true"
        team: platform
        tier: data
      annotations:
        example.com/owner: platform
    spec:
      serviceAccountName: orbit
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
      - name: registry
      nodeSelector:
        pool: data
      priorityClassName: high
      tolerations:
      - key: data
        operator: Exists
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: server
              app.kubernetes.io/instance: orbit
              app.kubernetes.io/name: orbit
          maxSkew: 1
          minDomains: 5
          nodeTaintsPolicy: Honor
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: server
              app.kubernetes.io/instance: orbit
              app.kubernetes.io/name: orbit
          maxSkew: 1
          nodeTaintsPolicy: Honor
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      initContainers:
        - image: prepare
          name: prepare
      containers:
        - name: orbit
          args: [server]
          image: "registry.example.com/orbit:custom"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: auth, mountPath: /etc/orbit/auth, readOnly: true}
            - {name: tls, mountPath: /etc/orbit/tls, readOnly: true}
            - {name: data, mountPath: /var/lib/orbit}
            - {name: callers, mountPath: /etc/orbit/callers, readOnly: true}
            - {name: kubernetes-api, mountPath: /etc/orbit/kubernetes, readOnly: true}
            - mountPath: /audit
              name: audit
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: MEMORY_LIMIT
              valueFrom:
                resourceFieldRef:
                  divisor: "1"
                  resource: limits.memory
            - name: ORBIT_AUTH_ADMIN_TOKEN_FILE
              value: /etc/orbit/auth/admin-token
            - name: ORBIT_AUTH_CALLERS_FILE
              value: /etc/orbit/callers/callers.toml
            - name: ORBIT_AUTH_OIDC_AUDIENCE
              value: orbit
            - name: ORBIT_AUTH_OIDC_CA
              value: /etc/orbit/kubernetes/ca.crt
            - name: ORBIT_AUTH_OIDC_ISSUER
              value: https://issuer.example.com
            - name: ORBIT_AUTH_OIDC_JWKS_URL
              value: https://kubernetes.default.svc/openid/v1/jwks
            - name: ORBIT_AUTH_OIDC_TOKEN_FILE
              value: /etc/orbit/kubernetes/token
            - name: ORBIT_AUTH_WORKER_TOKEN_FILE
              value: /etc/orbit/auth/worker-token
            - name: ORBIT_CLUSTER_INIT_NEEDS_ALL_SEEDS
              value: "true"
            - name: ORBIT_CLUSTER_NAME
              value: orbit
            - name: ORBIT_CLUSTER_SECRET_FILE
              value: /etc/orbit/auth/cluster-secret
            - name: ORBIT_CLUSTER_SEEDS
              value: orbit-0.orbit-peers.workflows.svc.cluster.local:7402,orbit-1.orbit-peers.workflows.svc.cluster.local:7402,orbit-2.orbit-peers.workflows.svc.cluster.local:7402
            - name: ORBIT_CLUSTER_SHARDS
              value: "32"
            - name: ORBIT_DATA_DIR
              value: /var/lib/orbit/data
            - name: ORBIT_GRPC_LISTEN
              value: '[::]:7401'
            - name: ORBIT_HEALTH_LISTEN
              value: '[::]:7403'
            - name: ORBIT_HTTP_LISTEN
              value: '[::]:7400'
            - name: ORBIT_HTTP_NAMES
              value: orbit,$(POD_NAME).orbit-peers,orbit.workflows,$(POD_NAME).orbit-peers.workflows,orbit.workflows.svc,$(POD_NAME).orbit-peers.workflows.svc,orbit.workflows.svc.cluster.local,$(POD_NAME).orbit-peers.workflows.svc.cluster.local,orbit.example.com
            - name: ORBIT_LIMITS_ALIVE_EXECUTIONS
              value: "1000000"
            - name: ORBIT_LIMITS_MEMORY_BYTES
              value: $(MEMORY_LIMIT)
            - name: ORBIT_NODE_NAME
              value: $(POD_NAME)
            - name: ORBIT_NODE_ZONE
              value: $(POD_ZONE)
            - name: ORBIT_OTLP_ENDPOINT
              value: http://collector:4318
            - name: ORBIT_OTLP_PAYLOADS
              value: "false"
            - name: ORBIT_OTLP_PROTOCOL
              value: http/protobuf
            - name: ORBIT_OTLP_SAMPLE_RATIO
              value: "0.1"
            - name: ORBIT_OTLP_SIGNALS
              value: traces,logs
            - name: ORBIT_PEER_ADVERTISE
              value: $(POD_NAME).orbit-peers.workflows.svc.cluster.local:7402
            - name: ORBIT_PEER_LISTEN
              value: '[::]:7402'
            - name: ORBIT_RETENTION
              value: 7d
            - name: ORBIT_TLS_CA
              value: /etc/orbit/tls/ca.crt
            - name: ORBIT_TLS_CERT
              value: /etc/orbit/tls/tls.crt
            - name: ORBIT_TLS_KEY
              value: /etc/orbit/tls/tls.key
            - name: ORBIT_TLS_OPTIONAL
              value: "false"
            - name: ORBIT_TLS_PEER_NAME
              value: node.orbit.internal
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.namespace.name=workflows,k8s.pod.name=$(POD_NAME),k8s.statefulset.name=orbit,service.namespace=workflows
            - name: ORBIT_ADDRESS
              value: https://localhost:7400
            - name: ORBIT_TOKEN_FILE
              value: /etc/orbit/auth/admin-token
            - name: ORBIT_CA
              value: /etc/orbit/tls/ca.crt
            - name: OTEL_SERVICE_NAME
              value: workflows
          ports:
            - {name: http, containerPort: 7400}
            - {name: grpc, containerPort: 7401}
            - {name: peer, containerPort: 7402}
            - {name: health, containerPort: 7403}
          # Startup and liveness ignore peers: restarting a node that waits for them would not help.
          startupProbe:
            exec: {command: [orbit, probe, live]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            exec: {command: [orbit, probe, live]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: {command: [orbit, probe, ready]}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec: {command: [orbit, pre-stop]}
          resources:
            limits:
              memory: 1.5Gi
            requests:
              cpu: 250m
              memory: 1Gi
        - image: logs
          name: logs
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: auth
          secret:
            secretName: "tokens"
            items:
              - {key: admin-token, path: admin-token}
              - {key: worker-token, path: worker-token}
              - {key: cluster-secret, path: cluster-secret}
        - name: tls
          secret:
            secretName: "orbit-tls"
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
        - name: callers
          secret:
            secretName: "callers"
            items:
              - {key: callers.toml, path: callers.toml}
        - name: kubernetes-api
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
        - emptyDir: {}
          name: audit
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        # This template is immutable, so Kubernetes also rejects a new shard count when Helm cannot check it.
        annotations: {orbit/shards: "32"}
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "fast"
        resources:
          requests: {storage: 100Gi}

---
# Source: orbit/templates/init-job.yaml
# Not a hook: `--wait` runs hooks after the nodes are ready, and they need this Job to become ready.
# A Job is immutable, so its name includes a hash of its pod. It has no TTL, or GitOps tools would keep recreating it.
apiVersion: batch/v1
kind: Job
metadata:
  name: orbit-init-ab1d8c51
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
spec:
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orbit
        app.kubernetes.io/instance: "orbit"
        app.kubernetes.io/component: init
        team: platform
      annotations:
        example.com/inject: "false"
    spec:
      serviceAccountName: orbit
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
      - name: registry
      nodeSelector:
        pool: data
      priorityClassName: high
      tolerations:
      - key: data
        operator: Exists
      restartPolicy: OnFailure
      containers:
        - name: init
          command:
            - sh
            - -c
            - |
              # shellcheck shell=sh
              # Creates the cluster unless it exists. The arguments are the host names of the seed nodes.
              trap 'exit 1' TERM
              echo "Looking for the nodes. If this lasts, run 'kubectl describe pod' on them and check the cluster's DNS."
              while :; do
                for host; do
                  if orbit probe ready --address "http://$host:7403" >/dev/null 2>&1; then
                    echo "The cluster exists."
                    exit 0
                  fi
                done
                # Fails while any seed is unreachable, because that seed may hold an existing cluster.
                orbit init && exit 0
                sleep 2
              done
            - init
          args:
            - orbit-0.orbit-peers.workflows.svc.cluster.local
            - orbit-1.orbit-peers.workflows.svc.cluster.local
            - orbit-2.orbit-peers.workflows.svc.cluster.local
          image: "registry.example.com/orbit:custom"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: auth, mountPath: /etc/orbit/auth, readOnly: true}
            - {name: tls, mountPath: /etc/orbit/tls, readOnly: true}
          env:
            - {name: ORBIT_ADDRESS, value: "https://orbit-0.orbit-peers.workflows.svc.cluster.local:7400"}
            - {name: ORBIT_TOKEN_FILE, value: /etc/orbit/auth/admin-token}
            - {name: ORBIT_CA, value: /etc/orbit/tls/ca.crt}
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 32Mi
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: auth
          secret:
            secretName: "tokens"
            items:
              - {key: admin-token, path: admin-token}
              - {key: worker-token, path: worker-token}
        - name: tls
          secret:
            secretName: "orbit-tls"
            items:
              - {key: ca.crt, path: ca.crt}

---
# Source: orbit/templates/certificate.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
spec:
  secretName: orbit-tls
  issuerRef:
    kind: Issuer
    name: orbit-ca
  duration: 2160h
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  commonName: orbit
  dnsNames:
    - node.orbit.internal
    - localhost
    - "*.orbit-peers.workflows.svc.cluster.local"
    - orbit
    - orbit.workflows
    - orbit.workflows.svc
    - orbit.workflows.svc.cluster.local
    - "orbit.example.com"

---
# Source: orbit/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: orbit
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: orbit
      app.kubernetes.io/instance: "orbit"
      app.kubernetes.io/component: peers
  endpoints:
    - port: health
      interval: 15s
      relabelings:
        # Dashboards and rules identify a cluster by its job.
        - {action: replace, targetLabel: job, replacement: workflows/orbit}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        # For the alert OrbitMachineShared.
        - {action: replace, targetLabel: machine, sourceLabels: [__meta_kubernetes_pod_node_name]}
---
# Source: orbit/templates/tests/workflow.yaml
apiVersion: v1
kind: Pod
metadata:
  name: orbit-test
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
    team: platform
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    example.com/inject: "false"
spec:
  serviceAccountName: orbit
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 10001
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile:
      type: RuntimeDefault
  imagePullSecrets:
  - name: registry
  nodeSelector:
    pool: data
  priorityClassName: high
  tolerations:
  - key: data
    operator: Exists
  restartPolicy: Never
  activeDeadlineSeconds: 180
  containers:
    - name: test
      command:
        - sh
        - -c
        - |
          # shellcheck shell=sh
          # Runs a one-task workflow through the client Service, with the admin token and the worker token.
          set -e
          cat >/tmp/helm-test.yaml <<'END'
          name: helm-test
          version: 1.0.0
          tasks:
            helm-test.echo: {version: 1.0.0}
          steps:
            - {id: echo, task: helm-test.echo, input: hello}
          result: "${steps.echo.output}"
          END
          orbit deploy /tmp/helm-test.yaml --retry-for 60s
          ORBIT_TOKEN_FILE=/etc/orbit/auth/worker-token orbit worker exec --task helm-test.echo@1.0.0 -- cat &
          orbit start helm-test --wait --retry-for 60s
          kill $!
          wait
      image: "registry.example.com/orbit:custom"
      imagePullPolicy: IfNotPresent
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: auth, mountPath: /etc/orbit/auth, readOnly: true}
        - {name: tls, mountPath: /etc/orbit/tls, readOnly: true}
      env:
        - {name: ORBIT_ADDRESS, value: "https://orbit.workflows.svc:7400"}
        - {name: ORBIT_TOKEN_FILE, value: /etc/orbit/auth/admin-token}
        - {name: ORBIT_CA, value: /etc/orbit/tls/ca.crt}
      resources:
        limits:
          memory: 128Mi
        requests:
          cpu: 10m
          memory: 32Mi
  volumes:
    - {name: tmp, emptyDir: {}}
    - name: auth
      secret:
        secretName: "tokens"
        items:
          - {key: admin-token, path: admin-token}
          - {key: worker-token, path: worker-token}
    - name: tls
      secret:
        secretName: "orbit-tls"
        items:
          - {key: ca.crt, path: ca.crt}
