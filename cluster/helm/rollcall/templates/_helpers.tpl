{{/* Newer values may be absent, because `helm upgrade --reuse-values` ignores their defaults. */}}

{{/* Empty if the release has only the mirror. */}}
{{- define "rollcall.hasServers" -}}
{{- if dig "enabled" true (.Values.server | default dict) }}true{{ end -}}
{{- end -}}

{{/* The name of the StatefulSet and the client Service. Kubernetes appends up to 11 characters. */}}
{{- define "rollcall.name" -}}
{{- $chart := .Values.nameOverride | default "rollcall" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name)) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
{{- fail (printf "the name %s must start with a letter and have at most 52 letters, digits and hyphens: choose another release name or fullnameOverride" $name) -}}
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
  {{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- /* The image names its user, and runAsNonRoot can check only a number. OpenShift assigns one. */}}
  {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
  {{- $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
  {{- end }}
  {{- $_ := set $context "fsGroupChangePolicy" "OnRootMismatch" }}
  {{- include "rollcall.override" (list $context .Values.podSecurityContext) | nindent 2 }}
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
  {{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
  {{- include "rollcall.override" (list $context .Values.securityContext) | nindent 2 }}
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

{{/* Takes (list DEFAULTS OVERRIDES). An override of null removes the field. */}}
{{- define "rollcall.override" -}}
{{- $fields := first . -}}
{{- range $key, $value := last . -}}
{{- $_ := set $fields $key $value -}}
{{- if kindIs "invalid" $value }}{{ $_ = unset $fields $key }}{{ end -}}
{{- end -}}
{{ toYaml $fields }}
{{- end -}}

{{/* Takes (list $ COMPONENT). podLabels cannot replace the labels of the selector. */}}
{{- define "rollcall.podLabels" -}}
{{ merge (include "rollcall.selector" . | fromYaml) ((first .).Values.podLabels | default dict) | toYaml }}
{{- end -}}

{{/* The configuration file. JSON, because toYaml writes large numbers with an exponent. */}}
{{- define "rollcall.config" -}}
{{- $config := deepCopy .Values.config -}}
{{- /* YAML reads an unquoted on or off as a boolean. */ -}}
{{- if kindIs "bool" $config.expiry_brake -}}
{{- $_ := set $config "expiry_brake" (ternary "on" "off" $config.expiry_brake) -}}
{{- end -}}
{{- /* Lets browsers use the console under the name of the client Service. */ -}}
{{- if not .Values.tls.secret -}}
{{- $own := printf "http://%s:7402" (include "rollcall.host" .) -}}
{{- $_ := set $config "http_origins" (list (join "," $config.http_origins) $own | compact | join ",") -}}
{{- end -}}
{{ toJson $config }}
{{- end -}}

{{/* config.shutdown_ms in seconds. Other notations count as the setting's maximum. */}}
{{- define "rollcall.shutdownSeconds" -}}
{{- $text := .Values.config.shutdown_ms | default 5000 | toString -}}
{{- $number := regexFind "^[0-9]+" $text -}}
{{- $unitMs := get (dict "" 1 "ms" 1 "s" 1000 "m" 60000) (trimPrefix $number $text) -}}
{{- if $unitMs }}{{ div (add (mul (atoi $number) $unitMs) 999) 1000 }}{{ else }}600{{ end -}}
{{- end -}}
