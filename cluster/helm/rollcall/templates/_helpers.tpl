{{/* The name of the StatefulSet and the client Service. Kubernetes appends up to 11 characters. */}}
{{- define "rollcall.name" -}}
{{- $name := ternary .Release.Name (printf "%s-rollcall" .Release.Name) (contains "rollcall" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
{{- fail (printf "the name %s must start with a letter and have at most 52 letters, digits and hyphens: choose another release name" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The DNS name of the client Service. */}}
{{- define "rollcall.host" -}}
{{ include "rollcall.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS name of the headless Service. A pod's name is POD. followed by it. */}}
{{- define "rollcall.peerDomain" -}}
{{ include "rollcall.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The client addresses of all pods. */}}
{{- define "rollcall.endpoints" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ include "rollcall.name" $ }}-{{ $i }}.{{ include "rollcall.peerDomain" $ }}:7400
{{- end -}}
{{- end -}}

{{/* Labels that never change, and so can be used in selectors. Takes (list $ COMPONENT). */}}
{{- define "rollcall.selector" -}}
app.kubernetes.io/name: rollcall
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "rollcall.labels" -}}
{{ include "rollcall.selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
helm.sh/chart: rollcall-{{ (first .).Chart.Version }}
{{- end -}}

{{/* The pod fields that the servers and the mirror share. */}}
{{- define "rollcall.pod" -}}
# Service links would set variables such as ROLLCALL_PORT, which look like settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  # The image names its user, and runAsNonRoot can check only a number.
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The container fields that the servers and the mirror share. */}}
{{- define "rollcall.container" -}}
{{- $hint := "build an image from cluster/Dockerfile and push it (docs/operations/kubernetes.md)" -}}
{{- $repository := required (print "image.repository is required: " $hint) .Values.image.repository -}}
{{- $tag := required (print "image.tag is required: " $hint) .Values.image.tag -}}
image: {{ printf "%s:%s" $repository $tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{/* Fails if a client's certificate does not match the TLS settings. Takes (list $ KEY). */}}
{{- define "rollcall.checkClientTls" -}}
{{- $tls := (first .).Values.tls -}}
{{- $secret := (get (first .).Values (last .)).tlsSecret -}}
{{- if and $tls.secret (eq $tls.mode "required") (not $secret) -}}
{{- fail (printf "%s.tlsSecret is required with tls.secret: the nodes accept only clients with a certificate" (last .)) -}}
{{- else if and $secret (not $tls.secret) -}}
{{- fail (printf "%s.tlsSecret needs tls.secret: the nodes do not use TLS" (last .)) -}}
{{- end -}}
{{- end -}}
