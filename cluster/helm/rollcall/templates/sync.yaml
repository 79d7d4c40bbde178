{{- if not (or (include "rollcall.hasServers" .) (and .Values.sync.enabled .Values.sync.endpoints)) -}}
{{- fail "server.enabled=false needs sync.enabled and sync.endpoints, the addresses of the registry" -}}
{{- end -}}
{{- if .Values.sync.enabled -}}
{{- if not .Values.sync.endpoints -}}
{{- include "rollcall.checkClientTls" (list . "sync") -}}
{{- end -}}
{{- $name := printf "%s-sync" (include "rollcall.name" .) -}}
{{- /* Roles for the whole Kubernetes cluster need a name that is unique across namespaces. */ -}}
{{- $role := printf "%s:%s" .Release.Namespace $name -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "sync") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels:
    {{- include "rollcall.labels" (list . "sync") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services{{ if .Values.sync.exportPodLabels }}, pods{{ end }}]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels:
    {{- include "rollcall.labels" (list . "sync") | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }} }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "sync") | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "rollcall.selector" (list . "sync") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rollcall.podLabels" (list . "sync") | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "rollcall.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity: { nodeAffinity: {{ toJson . }} }
      {{- end }}
      containers:
        - name: sync
          {{- include "rollcall.container" . | nindent 10 }}
          args:
            - mirror
            - kubernetes
            - --name={{ required "sync.name is required: choose a name for this Kubernetes cluster" .Values.sync.name }}
            - --endpoints={{ join "," .Values.sync.endpoints | default (include "rollcall.endpoints" .) }}
            - --json
            {{- if .Values.sync.exportPodLabels }}
            - --pod-labels
            {{- end }}
            {{- if .Values.sync.tlsSecret }}
            - --tls-ca=/etc/rollcall/tls/ca.crt
            - --tls-cert=/etc/rollcall/tls/tls.crt
            - --tls-key=/etc/rollcall/tls/tls.key
            {{- end }}
            {{- if .Values.sync.tokenSecret }}
            - --token-file=/etc/rollcall/token/token
            {{- end }}
            {{- range .Values.sync.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.sync.resources | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if .Values.sync.tlsSecret }}
            - { name: tls, mountPath: /etc/rollcall/tls, readOnly: true }
            {{- end }}
            {{- if .Values.sync.tokenSecret }}
            - { name: token, mountPath: /etc/rollcall/token, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with .Values.sync.tlsSecret }}
        - { name: tls, secret: { secretName: {{ quote . }}, defaultMode: 288 } } # 0440
        {{- end }}
        {{- with .Values.sync.tokenSecret }}
        - { name: token, secret: { secretName: {{ quote . }}, defaultMode: 288 } } # 0440
        {{- end }}
{{- end }}
