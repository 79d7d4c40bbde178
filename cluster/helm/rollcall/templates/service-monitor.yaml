{{- if and (include "rollcall.hasServers" .) .Values.serviceMonitor.enabled -}}
{{- include "rollcall.checkClientTls" (list . "serviceMonitor") -}}
{{- $labels := include "rollcall.labels" (list . "server") | fromYaml -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (dict) .Values.serviceMonitor.labels $labels | toYaml | nindent 4 }}
spec:
  # The job is then "rollcall", as the alert rules in cluster/prometheus expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "rollcall.selector" (list . "peers") | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      # Otherwise the Kubernetes namespace and Service replace the labels of the same names.
      honorLabels: true
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with .Values.serviceMonitor.tlsSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "rollcall.host" $ }}
        ca:
          secret: { name: {{ quote . }}, key: ca.crt }
        cert:
          secret: { name: {{ quote . }}, key: tls.crt }
        keySecret: { name: {{ quote . }}, key: tls.key }
      {{- end }}
      {{- with .Values.serviceMonitor.tokenSecret }}
      authorization:
        credentials: { name: {{ quote . }}, key: token }
      {{- end }}
{{- end }}
