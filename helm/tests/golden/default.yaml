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
        - podSelector: {}
    - ports: [{port: 7403}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: orbit
              app.kubernetes.io/instance: "orbit"
        - namespaceSelector: {}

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
automountServiceAccountToken: false

---
# Source: orbit/templates/secret.yaml
apiVersion: v1
kind: Secret
metadata:
  name: orbit-auth
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
  # Kept like the volumes, so that clients still have valid tokens after a reinstall.
  annotations: {helm.sh/resource-policy: keep}
type: Opaque
data:
  admin-token: RANDOM
  worker-token: RANDOM
  cluster-secret: RANDOM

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
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/component: server
    # Removing this label from a pod stops new client connections to it.
    orbit/serving: "true"
  ports:
    - {name: http, port: 7400, targetPort: http}
    - {name: grpc, port: 7401, targetPort: grpc}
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
    - {name: http, port: 7400, targetPort: http}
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
spec:
  replicas: 3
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
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: server
              app.kubernetes.io/instance: orbit
              app.kubernetes.io/name: orbit
          maxSkew: 1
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
      containers:
        - name: orbit
          args: [server]
          image: "orbit:0.10.0"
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
            - {name: data, mountPath: /var/lib/orbit}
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
              value: "16"
            - name: ORBIT_DATA_DIR
              value: /var/lib/orbit/data
            - name: ORBIT_GRPC_LISTEN
              value: '[::]:7401'
            - name: ORBIT_HEALTH_LISTEN
              value: '[::]:7403'
            - name: ORBIT_HTTP_LISTEN
              value: '[::]:7400'
            - name: ORBIT_HTTP_NAMES
              value: orbit,$(POD_NAME).orbit-peers,orbit.workflows,$(POD_NAME).orbit-peers.workflows,orbit.workflows.svc,$(POD_NAME).orbit-peers.workflows.svc,orbit.workflows.svc.cluster.local,$(POD_NAME).orbit-peers.workflows.svc.cluster.local
            - name: ORBIT_LIMITS_MEMORY_BYTES
              value: $(MEMORY_LIMIT)
            - name: ORBIT_NODE_NAME
              value: $(POD_NAME)
            - name: ORBIT_NODE_ZONE
              value: $(POD_ZONE)
            - name: ORBIT_PEER_ADVERTISE
              value: $(POD_NAME).orbit-peers.workflows.svc.cluster.local:7402
            - name: ORBIT_PEER_LISTEN
              value: '[::]:7402'
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.namespace.name=workflows,k8s.pod.name=$(POD_NAME),k8s.statefulset.name=orbit,service.namespace=workflows
            - name: ORBIT_ADDRESS
              value: http://localhost:7400
            - name: ORBIT_TOKEN_FILE
              value: /etc/orbit/auth/admin-token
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
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 1Gi
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: auth
          secret:
            secretName: "orbit-auth"
            items:
              - {key: admin-token, path: admin-token}
              - {key: worker-token, path: worker-token}
              - {key: cluster-secret, path: cluster-secret}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        # This template is immutable, so Kubernetes also rejects a new shard count when Helm cannot check it.
        annotations: {orbit/shards: "16"}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}

---
# Source: orbit/templates/init-job.yaml
# Not a hook: `--wait` runs hooks after the nodes are ready, and they need this Job to become ready.
# A Job is immutable, so its name includes a hash of its pod. It has no TTL, or GitOps tools would keep recreating it.
apiVersion: batch/v1
kind: Job
metadata:
  name: orbit-init-f12166ea
  namespace: "workflows"
  labels:
    app.kubernetes.io/name: orbit
    app.kubernetes.io/instance: "orbit"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: orbit-0.10.0
spec:
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orbit
        app.kubernetes.io/instance: "orbit"
        app.kubernetes.io/component: init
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
          image: "orbit:0.10.0"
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
          env:
            - {name: ORBIT_ADDRESS, value: "http://orbit-0.orbit-peers.workflows.svc.cluster.local:7400"}
            - {name: ORBIT_TOKEN_FILE, value: /etc/orbit/auth/admin-token}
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
            secretName: "orbit-auth"
            items:
              - {key: admin-token, path: admin-token}
              - {key: worker-token, path: worker-token}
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
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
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
      image: "orbit:0.10.0"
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
      env:
        - {name: ORBIT_ADDRESS, value: "http://orbit.workflows.svc:7400"}
        - {name: ORBIT_TOKEN_FILE, value: /etc/orbit/auth/admin-token}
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
        secretName: "orbit-auth"
        items:
          - {key: admin-token, path: admin-token}
          - {key: worker-token, path: worker-token}
