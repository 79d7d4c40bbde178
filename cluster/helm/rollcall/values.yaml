# See docs/operations/kubernetes.md. values.schema.json rejects unknown keys and wrong types.

# Required. No image is published: build one from cluster/Dockerfile and push it to your registry.
image:
  repository: ""
  # A string: quote a number, or use --set-string.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Replace `rollcall` in the name RELEASE-rollcall, or the whole name. Cannot be changed later.
nameOverride: ""
fullnameOverride: ""

server:
  # false runs only the mirror, for the registry at sync.endpoints.
  enabled: true

# 1 to 7. After the first install, a change also needs `rollcall member` commands.
replicas: 3
# Cannot be changed after the first install. Certificates must be issued for it.
clusterId: rollcall
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local
# The zone that Rollcall's DNS server is authoritative for. It must differ from clusterDomain.
dnsZone: rollcall.internal
# Listens on IPv6 as well as IPv4. Required if the Kubernetes cluster has only IPv6, or prefers it.
ipv6:
  enabled: false
# Serves the Consul-compatible API on port 8500.
consul:
  enabled: false
# Further server settings, with the keys of the configuration file, as in `log_level: debug`.
config: {}

tls:
  # Enables mutual TLS. A Secret with ca.crt, and POD.crt and POD.key for each pod.
  secret: ""
  # Instead, pod N uses the Secret SECRET-N with ca.crt, tls.crt and tls.key, as from cert-manager.
  perPod: false
  # `optional` also accepts plaintext, to enable TLS on a running cluster.
  mode: required

tokens:
  # A Secret whose key `token` is the admin token, for commands run with `kubectl exec`.
  adminSecret: ""

# Cannot be changed after the first install.
storage:
  size: 4Gi
  # Empty for the default StorageClass.
  className: ""

backup:
  # Enables scheduled backups. An existing ReadWriteMany claim, which all pods share. The schedule
  # is set by config.backup_every and config.backup_keep.
  claimName: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# How long a rolling update waits after a pod is ready. The default covers the 30 s for which
# CoreDNS may give the other nodes the pod's previous address.
minReadySeconds: 35
# Allows one voluntary eviction at a time.
disruptionBudget:
  enabled: true
# Whether the pods must run on different hosts: required, preferred or none.
antiAffinity: preferred
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# A podAntiAffinity replaces antiAffinity. The mirror gets only the nodeAffinity.
affinity: {}
# Fields that replace those of the restricted defaults, such as runAsUser. null removes a field.
# podSecurityContext: {}
# securityContext: {}
# For the servers and the mirror.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# How long a terminating server keeps serving before it receives SIGTERM.
preStopSeconds: 5

# The Service for clients. Enable TLS and access control before you expose it.
service:
  # ClusterIP (the default), NodePort or LoadBalancer.
  type: ""
  annotations: {}
  clusterIP: ""
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# Admits only the servers to the peer port, and any client to the other ports. Policies add up, so
# disable it if a policy of your own restricts those.
networkPolicy:
  enabled: true

# Of the servers, which need no permissions. The mirror has its own.
serviceAccount:
  create: false
  name: ""
  annotations: {}

# A cluster-scoped ValidatingAdmissionPolicy that rejects a new clusterId and the removal of several
# replicas. Enable it where Helm cannot check these itself, as under Argo CD.
admissionPolicy:
  enabled: false

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # With TLS: a Secret with ca.crt, tls.crt and tls.key of a client.
  tlsSecret: ""
  # With access control: a Secret whose key `token` has the permission read:*.
  tokenSecret: ""

# Runs `rollcall mirror kubernetes`; see docs/guides/mirrors.md.
sync:
  enabled: false
  # Required: up to 32 characters, and not `mirror`. It must be unique among the mirrors of the
  # registry, and among those in this Kubernetes cluster.
  name: ""
  # The host:port addresses of another registry than this release's.
  endpoints: []
  # Sets --pod-labels, and allows the mirror to list and watch all pods.
  exportPodLabels: false
  # Further arguments, such as --only=shop/payment.
  extraArgs: []
  # With TLS: a Secret with ca.crt, tls.crt and tls.key of a client.
  tlsSecret: ""
  # With access control: a Secret with the key `token`.
  tokenSecret: ""
  resources:
    requests:
      cpu: 100m
      memory: 192Mi
    limits:
      memory: 512Mi
