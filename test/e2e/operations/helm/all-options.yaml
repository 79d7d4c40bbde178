# Turns on every optional part of the chart.
image: { repository: registry.example.com/rollcall, tag: "1", pullPolicy: Always }
imagePullSecrets: [{ name: registry }]
replicas: 5
clusterId: east
clusterDomain: example.internal
dnsZone: services.internal
ipv6: { enabled: true }
consul: { enabled: true }
config:
  log_level: debug
  backup_every: 30m
  backup_keep: 48
  hold_command_level: true
  autopilot: true
  autopilot_dead_ms: 10m
  tls_client_auth: token
  expiry_brake: off
  limits: { connections: 1000000 }
tls: { secret: nodes, mode: optional, perPod: true }
tokens: { adminSecret: admin }
backup: { claimName: backups }
storage: { size: 10Gi, className: fast }
resources: { requests: { cpu: 2, memory: 2Gi }, limits: { memory: 4Gi } }
minReadySeconds: 5
antiAffinity: required
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: { matchLabels: { app.kubernetes.io/component: server } }
nodeSelector: { pool: registry }
tolerations: [{ key: dedicated, operator: Exists }]
priorityClassName: system-cluster-critical
podAnnotations: { example.com/team: platform }
enabled: true
podLabels: { team: platform, app.kubernetes.io/name: ignored }
podSecurityContext: { runAsUser: 1000680000, fsGroup: null }
securityContext: { readOnlyRootFilesystem: false }
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: pool, operator: Exists }] }]
extraEnv: [{ name: TZ, value: UTC }]
extraVolumes: [{ name: extra, emptyDir: {} }]
extraVolumeMounts: [{ name: extra, mountPath: /extra }]
service: { type: LoadBalancer, annotations: { a: b }, loadBalancerSourceRanges: [192.0.2.0/24] }
serviceAccount: { create: true, annotations: { a: b } }
serviceMonitor:
  enabled: true
  interval: 30s
  labels: { release: prometheus }
  tlsSecret: prometheus-tls
  tokenSecret: prometheus-token
sync:
  enabled: true
  name: east
  exportPodLabels: true
  extraArgs: [--only=shop/payment]
  tlsSecret: sync-tls
  tokenSecret: sync-token
  resources: { limits: { memory: 1Gi } }
