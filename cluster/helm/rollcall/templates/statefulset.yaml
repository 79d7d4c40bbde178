{{- if include "rollcall.hasServers" . -}}
{{- $name := include "rollcall.name" . -}}
{{- $host := printf "$(POD_NAME).%s" (include "rollcall.peerDomain" .) -}}
{{- $listen := ternary "[::]" "0.0.0.0" (dig "ipv6" "enabled" false .Values.AsMap) -}}
{{- $delay := int (dig "preStopSeconds" 5 .Values.AsMap) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # The cluster forms only once all pods run, so the first pod cannot become ready alone.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "rollcall.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rollcall.podLabels" (list . "server") | nindent 8 }}
      annotations:
        # Part of the pod, so that a pod which a rollout has not reached keeps its configuration.
        rollcall/config: {{ include "rollcall.config" . | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "rollcall.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      {{- with .Values.serviceAccount }}
      {{- if or .create .name }}
      serviceAccountName: {{ .name | default $name | quote }}
      {{- end }}
      {{- end }}
      terminationGracePeriodSeconds: {{ max 30 (add $delay (include "rollcall.shutdownSeconds" .) 5) }}
      {{- $affinity := .Values.affinity | default dict }}
      {{- $spreads := and (ne .Values.antiAffinity "none") (not (hasKey $affinity "podAntiAffinity")) }}
      {{- if or $affinity $spreads }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- if $spreads }}
      {{- $labels := include "rollcall.selector" (list . "server") | fromYaml }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: rollcall
          {{- include "rollcall.container" . | nindent 10 }}
          args:
            - server
            - --config=/etc/rollcall/config/config.json
            - --node-id=$(POD_NAME)
            - --cluster-id={{ .Values.clusterId }}
            - --data-dir=/var/lib/rollcall
            - --listen-client={{ $listen }}:7400
            - --listen-peer={{ $listen }}:7401
            - --listen-http={{ $listen }}:7402
            - --listen-probes={{ $listen }}:7403
            - --listen-dns={{ $listen }}:7453
            {{- if .Values.consul.enabled }}
            - --listen-consul={{ $listen }}:8500
            {{- end }}
            {{- if .Values.backup.claimName }}
            - --backup-dir=/var/backups/rollcall
            {{- end }}
            - --advertise-client={{ $host }}:7400
            - --advertise-peer={{ $host }}:7401
            - --advertise-http={{ $host }}:7402
            - --dns-zone={{ .Values.dnsZone }}
            {{- if .Values.tls.secret }}
            - --tls-mode={{ .Values.tls.mode }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: ROLLCALL_INITIAL_MEMBERS
              valueFrom:
                configMapKeyRef: { name: {{ $name }}, key: initial-members }
            - name: ROLLCALL_JOIN
              valueFrom:
                configMapKeyRef: { name: {{ $name }}, key: join }
            {{- /* Variables rather than flags, so that they also apply to `kubectl exec`. */}}
            {{- if .Values.tls.secret }}
            - { name: ROLLCALL_TLS_CA, value: /etc/rollcall/tls/{{ if .Values.tls.perPod }}$(POD_NAME)-{{ end }}ca.crt }
            - { name: ROLLCALL_TLS_CERT, value: /etc/rollcall/tls/$(POD_NAME).crt }
            - { name: ROLLCALL_TLS_KEY, value: /etc/rollcall/tls/$(POD_NAME).key }
            {{- end }}
            {{- if .Values.tokens.adminSecret }}
            - { name: ROLLCALL_TOKEN_FILE, value: /etc/rollcall/token/token }
            {{- end }}
            - { name: ROLLCALL_ENDPOINTS, value: "{{ $host }}:7400" }
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if $delay }}
          # The node keeps serving until kube-proxy has removed the pod from the Service.
          lifecycle:
            preStop:
              {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
              sleep: { seconds: {{ $delay }} }
              {{- else }}
              exec: { command: [sleep, "{{ $delay }}"] }
              {{- end }}
          {{- end }}
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: peer, containerPort: 7401 }
            - { name: http, containerPort: 7402 }
            - { name: probes, containerPort: 7403 }
            - { name: dns, containerPort: 7453, protocol: UDP }
            - { name: dns-tcp, containerPort: 7453, protocol: TCP }
            {{- if .Values.consul.enabled }}
            - { name: consul, containerPort: 8500 }
            {{- end }}
          # The node verifies its data before it opens its ports. This allows ten minutes for that.
          startupProbe:
            httpGet: { path: /healthz, port: probes }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: probes }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A learner is not ready, so that a rollout or an eviction never counts it as a voter.
          readinessProbe:
            httpGet: { path: "/readyz?voter", port: probes }
            {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
            # This version ignores minReadySeconds with podManagementPolicy Parallel.
            initialDelaySeconds: {{ .Values.minReadySeconds }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/rollcall }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if .Values.backup.claimName }}
            - { name: backup, mountPath: /var/backups/rollcall }
            {{- end }}
            - { name: config, mountPath: /etc/rollcall/config, readOnly: true }
            {{- if .Values.tls.secret }}
            - { name: tls, mountPath: /etc/rollcall/tls, readOnly: true }
            {{- end }}
            {{- if .Values.tokens.adminSecret }}
            - { name: token, mountPath: /etc/rollcall/token, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with .Values.backup.claimName }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        - name: config
          downwardAPI:
            items:
              - path: config.json
                fieldRef: { fieldPath: "metadata.annotations['rollcall/config']" }
        {{- if .Values.tls.perPod }}
        - name: tls
          projected:
            defaultMode: 288 # 0440
            # One for each possible replica, so that scaling restarts no pod.
            sources:
              {{- range $i := until 7 }}
              - secret:
                  name: {{ required "tls.perPod needs tls.secret" $.Values.tls.secret }}-{{ $i }}
                  optional: true
                  items:
                    - { key: ca.crt, path: {{ $name }}-{{ $i }}-ca.crt }
                    - { key: tls.crt, path: {{ $name }}-{{ $i }}.crt }
                    - { key: tls.key, path: {{ $name }}-{{ $i }}.key }
              {{- end }}
        {{- else if .Values.tls.secret }}
        - { name: tls, secret: { secretName: {{ quote .Values.tls.secret }}, defaultMode: 288 } } # 0440
        {{- end }}
        {{- with .Values.tokens.adminSecret }}
        - { name: token, secret: { secretName: {{ quote . }}, defaultMode: 288 } } # 0440
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
{{- end }}
