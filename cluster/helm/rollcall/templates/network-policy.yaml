{{- if and (include "rollcall.hasServers" .) (dig "networkPolicy" "enabled" true .Values.AsMap) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "rollcall.selector" (list . "server") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Without TLS, any client of the peer port can impersonate a node.
    - from:
        - podSelector:
            matchLabels:
              {{- include "rollcall.selector" (list . "server") | nindent 14 }}
      ports:
        - { port: 7401, protocol: TCP }
    - ports:
        - { port: 7400, protocol: TCP }
        - { port: 7402, protocol: TCP }
        - { port: 7403, protocol: TCP }
        - { port: 7453, protocol: TCP }
        - { port: 7453, protocol: UDP }
        {{- if .Values.consul.enabled }}
        - { port: 8500, protocol: TCP }
        {{- end }}
    # The ports of injected sidecars. A rule of its own, because not every plugin supports ranges.
    - ports:
        - { port: 1, endPort: 7399, protocol: TCP }
        - { port: 7404, endPort: 65535, protocol: TCP }
{{- end }}
