# The values of the chart. docs/guides/kubernetes.md shows how to use them.

# For a parent chart whose dependency has "condition: gracchus.enabled".
enabled: true

# The number of brokers. More than one needs zookeeper.servers or zookeeper.connect.
brokers: 1
# The id of the first pod's broker. It cannot change later.
firstBrokerId: 0

image:
  repository: gracchus
  tag: "" # empty: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Broker settings, such as "log.retention.hours: 48". They replace the chart's defaults for the numbers of replicas.
# Put texts in quotes, and write no number with a leading zero: YAML reads 0123 as 83, 1.10 as 1.1, and off as false.
# Everybody who can read pods can read them. For a password, use env and config.providers.
properties: {}
# text or json
logFormat: text

# Topics, queues, relay topics, ACLs, quotas and rules: the file of "gracchus apply", as a text (--set-file) or as a map.
declared:
# A change of declared that deletes records fails, and names a checksum. That checksum here allows it, for that file only.
declaredAllowDataLoss: ""

# true stops all brokers at once. Their pods stay, with volumes and commands, for example for a restore.
maintenance: false

# A volume for each broker. An upgrade alone cannot change these values. The guide shows how to enlarge the volumes.
storage:
  size: 10Gi
  className: "" # empty: the cluster's default

# Without servers and connect, the only broker runs the embedded ZooKeeper.
zookeeper:
  # The size of the release's own Apache ZooKeeper ensemble: 0, 1, 3, 5 or 7. It cannot change later.
  servers: 0
  # The address of an existing ensemble, such as zk-1:2181,zk-2:2181,zk-3:2181/kafka.
  connect: ""
  # A Secret with the key jaas.conf. The brokers read its section Client. The release's own ensemble reads Server,
  # QuorumServer and QuorumLearner, and gets a Secret with a random password if you name none.
  jaasSecret: ""
  # The other values are for the release's own ensemble.
  image:
    repository: zookeeper
    tag: 3.9.3
    pullPolicy: IfNotPresent
  heap: 512m
  storage:
    size: 5Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Addresses for clients outside of Kubernetes. Each broker gets a Service, and one more Service leads to all of them.
external:
  # "", NodePort or LoadBalancer
  type: ""
  # The name that a broker advertises. {id} stands for its id, as in broker-{id}.example.com.
  # LoadBalancer needs it. With NodePort, empty means the IP address of the broker's node.
  host: ""
  # With NodePort: the port of the Service for all brokers. The pods get the ports that follow it.
  nodePort: 30090
  # With LoadBalancer: the port of all Services, and the networks that may connect.
  port: 9094
  sourceRanges: []
  # Annotations of each broker's Service, in which {id} is replaced, and of the Service for all brokers.
  annotations: {}
  bootstrapAnnotations: {}
  # Without auth.secret or client certificates, everybody who reaches these addresses may do everything.
  # The chart refuses that unless this is true.
  allowAnonymous: false

# Each broker takes its rack from a label of its node. This needs a ClusterRole that can read nodes.
racks:
  enabled: false
  label: topology.kubernetes.io/zone

tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. It turns TLS on for all listeners.
  # For mutual TLS, add "ssl.client.auth: required" to properties.
  secret: ""

auth:
  # A Secret whose keys are user names, and whose values are passwords. It must have the user "broker".
  # It turns SCRAM-SHA-512 on for all listeners.
  secret: ""
  # true lets users do only what an ACL allows. With false, each user may do everything.
  # It needs passwords, or client certificates on all listeners.
  acls: true
  # Users who need no ACL, besides the brokers. With mutual TLS and no passwords, a user is a subject such as "CN=admin".
  superUsers: [admin]

scaleDown:
  # The bytes a second that a broker replicates while brokers are emptied, or "off".
  throttle: 50MB
  # An admission policy refuses to remove pods whose brokers were not emptied, as kubectl scale would.
  # Creating it needs rights for the whole cluster.
  admissionPolicy: true

# The Jobs that run before and after an upgrade.
jobs:
  # A Job fails if a broker's pod is missing, cannot start or crashes for this long. A broker that catches up may take longer.
  startTimeoutSeconds: 600
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  podLabels: {}

# NetworkPolicies that let in only what the release's pods need, and the peers below. Each list is the "from" of a rule.
networkPolicy:
  enabled: false
  # Who may reach port 9092. The default is each pod of the namespace. Empty: nobody.
  clients: [{podSelector: {}}]
  # Who may reach the metrics and the console. Empty: nobody.
  monitoring: []
  # With external.type: who may reach that listener. Empty: everybody.
  external: []

metrics:
  # Adds the annotations prometheus.io/scrape and prometheus.io/port to the pods.
  annotations: true
  # A PodMonitor for the Prometheus Operator.
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}

# The broker's heap may use three quarters of the memory limit. The limit also bounds the page cache.
resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 2Gi}
terminationGracePeriodSeconds: 120

# These go into the brokers' pods as they are.
podAnnotations: {}
podLabels: {}
env: []
volumes: []
volumeMounts: []
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Empty: the pods prefer different nodes and zones.
topologySpreadConstraints: []

# Annotations of the brokers' ServiceAccount, such as a role for tiered storage.
serviceAccountAnnotations: {}

# For all pods of the release. Set a field to null to let the platform choose it.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# For all pods of the release too. A parent chart shares these values, and the chart ignores those of other names or types.
global:
  imagePullSecrets: []
  podAnnotations: {}
  podLabels: {}

clusterDomain: cluster.local
# The beginning of all names. Empty: the release's name, followed by "-gracchus" unless it contains that word.
fullnameOverride: ""
