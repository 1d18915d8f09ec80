# See docs/kubernetes.md for the guide, and docs/kubernetes-runbooks.md before you change a running cluster.

# Number of nodes: 1, or at least 3. The replicas per shard of a new cluster are config.cluster.replicas, by default 3.
replicas: 3
# Number of shards. It cannot change after the first install. See docs/scaling.md.
shards: 16

image:
  # No image is published. Build it with `docker build -t orbit:0.10.0 .`
  repository: orbit
  # Defaults to the chart's appVersion.
  tag: ""
  # Takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The memory limit also sizes the caches. It must be at least 256Mi.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}
# Resources of the init Job and the test pod.
jobResources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 128Mi}

persistence:
  size: 20Gi
  # Empty selects the default storage class.
  storageClass: ""
  # Time between erasures of deleted data, such as 7d. Each rewrites the store. Empty turns them off.
  eraseInterval: ""

auth:
  # Secret with the keys admin-token, worker-token and cluster-secret. If empty, the chart generates one.
  # Set it for tools that use `helm template`, such as Argo CD: they would generate new tokens on every render.
  existingSecret: ""
  # Secret with the key callers.toml, which lists further identities.
  callersSecret: ""
  # Lets pods sign in with a projected service account token. callersSecret maps their claims to identities.
  serviceAccounts:
    # The issuer shown by `kubectl get --raw /.well-known/openid-configuration`. Empty turns this off.
    issuer: ""
    # The audience that the pods request for their token.
    audience: orbit

tls:
  # Needs either existingSecret or certManager.issuerRef.
  enabled: false
  # Secret with the keys tls.crt, tls.key and ca.crt.
  existingSecret: ""
  certManager:
    # For example {name: orbit-ca, kind: Issuer}. The issuer must provide ca.crt.
    issuerRef: {}
    duration: 2160h
  # DNS name that identifies the certificate of a node.
  peerName: node.orbit.internal
  # Also allows plain connections, while a running cluster switches to TLS.
  optional: false

backup:
  # Setting url or existingClaim turns on automatic backups. Further settings go in config.backup.
  # An S3 bucket: s3://BUCKET/PREFIX?endpoint=URL&region=REGION. Both parameters are optional.
  url: ""
  # A ReadWriteMany claim, which every node mounts.
  existingClaim: ""
  # Further targets, for manual backups and restores. Example: {old: {existingClaim: a}, offsite: {url: "s3://b"}}
  targets: {}
  # Secret with the key credentials, an AWS credentials file. If empty, the nodes use the role of the pod or machine.
  credentialsSecret: ""
  # Secret with the key ca.crt, for an https endpoint with a private CA.
  caSecret: ""
  # Secret with the key keys, which has one encryption key per line. If empty, backups are not encrypted.
  keySecret: ""
  # Time between full backups, or off.
  interval: 24h
  # Period within which any restore point can be restored.
  retention: 7d

restore:
  # Creates the cluster from a backup, and never creates an empty one. It does not change volumes that have data.
  enabled: false
  # A name from backup.targets. Defaults to backup.url or backup.existingClaim.
  target: ""
  # The id of a backup, and a time such as 2026-01-31T12:00:00Z. Without both, the last restore point is restored.
  id: ""
  at: ""
  # The id of the backed-up cluster, if the target has backups of several.
  cluster: ""

# Further node settings, nested as in the configuration file. Example: {retention: 7d, log: {format: json}}
config: {}

service:
  type: ClusterIP
  annotations: {}
  # Empty selects the cluster's primary IP family. Nodes listen on both.
  ipFamilyPolicy: ""
  ipFamilies: []
  # The appProtocol of the ports http and grpc, for meshes and gateways. Example: {http: HTTPS, grpc: HTTP2}
  # The default is none without TLS, https with TLS, and tcp with tls.optional. An empty string sets none.
  appProtocols: {}
# Further names that clients use, such as that of an Ingress. Nodes reject unknown names in the Host header.
# Each is a DNS name, a wildcard such as *.example.com, or an IP address. cert-manager adds them to the certificate.
extraHostNames: []
clusterDomain: cluster.local

# Port 7404, which serves only webhooks and the callbacks of deferred tasks, and its own Service.
webhooks:
  enabled: false
  # The URL at which senders reach that port. Defaults to https:// and the host of the Ingress.
  publicUrl: ""
  service:
    type: ClusterIP
    annotations: {}
  ingress:
    # Setting a host creates the Ingress.
    host: ""
    className: ""
    # A Secret with the certificate for the host. Leave it empty if the controller has its own.
    tlsSecret: ""
    annotations: {}

podDisruptionBudget:
  enabled: true
  # 0 or 1. In a cluster of any size, any two nodes may be two of a shard's three voters.
  maxUnavailable: 1

networkPolicy:
  enabled: true
  # Sources that may use the HTTP and gRPC ports. The default is the release's namespace.
  clients: [{podSelector: {}}]
  # Sources that may use the health and metrics port. The default is every namespace.
  monitoring: [{namespaceSelector: {}}]
  # Sources that may use the webhook port. Empty admits every address, also outside the cluster.
  webhooks: []

serviceAccount:
  create: true
  # Defaults to the name of the StatefulSet.
  name: ""
  annotations: {}

otlp:
  # Base URL of an OpenTelemetry collector. Other OTLP settings go in config.otlp.
  endpoint: ""
  protocol: http/protobuf
  # Added to service.namespace, k8s.namespace.name, k8s.statefulset.name and k8s.pod.name. An empty string removes one.
  resourceAttributes: {}
# These two need the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap for Grafana's dashboard sidecar.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}

relay:
  # A Deployment of `orbit-relay postgres`, which delivers the starts and signals of a database's transactions.
  postgres:
    enabled: false
    # Secret with the key url, such as postgresql://relay:PASSWORD@db/shop. The connection must not use a pooler.
    databaseSecret: ""
    # Secret with the key token, of a client with the actions start and signal.
    tokenSecret: ""
    # One delivers, and the others stand by.
    replicas: 2
    resources:
      requests: {cpu: 100m, memory: 64Mi}
    extraArgs: []
    extraEnv: []
    # For example, for the database's CA certificate.
    extraVolumes: []
    extraVolumeMounts: []
  # The relays' connection to Kafka.
  kafka:
    # Such as [kafka-0.example.com:9093].
    brokers: []
    # TLS with the system's CAs. Each of the next two also turns it on.
    tls: false
    # Secret with the key ca.crt.
    caSecret: ""
    # Secret with the keys tls.crt and tls.key.
    clientCertSecret: ""
    # PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
    saslMechanism: ""
    # Secret with the keys username and password.
    saslSecret: ""
  # A Deployment of `orbit-relay from-kafka` for each entry of `routes`.
  fromKafka:
    # For example:
    #   orders:                       # Part of the Deployment's name.
    #     topic: shop.orders
    #     group: orbit-orders
    #     webhook: orders             # The name of a webhook with the scheme standard.
    #     webhookSecret: orders-hook  # Secret with the key secret.
    #     deadLetter: shop.refused    # Optional.
    routes: {}
    # Per route. They share the topic's partitions.
    replicas: 2
    resources:
      requests: {cpu: 100m, memory: 128Mi}
    extraArgs: []
    extraEnv: []

# Orbit spreads the replicas of each shard over zones.
zone:
  # podLabel   The pod's label. Kubernetes 1.35 and later copy it from the machine. Without it, a node has no zone.
  # nodeLabel  The machine's label, read from the Kubernetes API. Works on any version, but needs a ClusterRole.
  # machine    The machine's name, for clusters with fewer than three zones.
  # none       No zone.
  source: podLabel
  # Kubernetes copies only the standard zone and region labels to pods. Use any other with nodeLabel.
  label: topology.kubernetes.io/zone
  # For nodeLabel. Turn it off if an administrator lets the service account get nodes.
  createClusterRole: true
# Above 1, pods must spread evenly over at least this many values of zone.label, and wait if they cannot.
minZones: 1
# While fewer machines than this are available, as during a drain, a pod waits instead of sharing a machine.
# In production, set it to the number of replicas. The default also fits a single machine.
minMachines: 1
# The chart adds the label selector. Machines with a taint that the pods do not tolerate are not counted.
topologySpreadConstraints:
  - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor}
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, nodeTaintsPolicy: Honor}
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
terminationGracePeriodSeconds: 60

# Omits runAsUser, runAsGroup and fsGroup from podSecurityContext, so that OpenShift can assign them.
openShift: false
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

fullnameOverride: ""
commonLabels: {}
podLabels: {}
podAnnotations: {}
# Annotations of the init and test pods, for example to turn off sidecar injection.
jobPodAnnotations: {}
# Variables of the nodes. One with the name of a variable that the chart sets replaces it.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []
extraContainers: []
