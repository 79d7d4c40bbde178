{{- if include "rollcall.hasServers" . -}}
{{- $name := include "rollcall.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "peers") | nindent 4 }}
spec:
  clusterIP: None
  # No pod is ready until the pods have found each other.
  publishNotReadyAddresses: true
  selector:
    {{- include "rollcall.selector" (list . "server") | nindent 4 }}
  ports:
    - { name: grpc, port: 7400, targetPort: grpc }
    - { name: peer, port: 7401, targetPort: peer }
    - { name: http, port: 7402, targetPort: http }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- range $key, $value := omit (.Values.service | default dict) "annotations" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "rollcall.selector" (list . "server") | nindent 4 }}
  ports:
    - { name: grpc, port: 7400, targetPort: grpc }
    - { name: http, port: 7402, targetPort: http }
    - { name: dns, port: 7453, targetPort: dns, protocol: UDP }
    - { name: dns-tcp, port: 7453, targetPort: dns-tcp, protocol: TCP }
    {{- if .Values.consul.enabled }}
    - { name: consul, port: 8500, targetPort: consul }
    {{- end }}
{{- end }}
