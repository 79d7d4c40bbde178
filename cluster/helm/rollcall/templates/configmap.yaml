{{- $name := include "rollcall.name" . -}}
{{- if eq .Values.dnsZone .Values.clusterDomain -}}
{{- fail "dnsZone must differ from clusterDomain, which the DNS server of Kubernetes is authoritative for" -}}
{{- end -}}
{{- if and (not .Values.backup.claimName) (pick .Values.config "backup_every" "backup_keep") -}}
{{- fail "config.backup_every and config.backup_keep need backup.claimName" -}}
{{- end -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace $name).data -}}
{{- if ne (get . "cluster-id") $.Values.clusterId -}}
{{- fail (printf "clusterId cannot be changed: keep %s" (get . "cluster-id")) -}}
{{- end -}}
{{- if gt (sub (len (splitList "," (get . "initial-members"))) $.Values.replicas) 1 -}}
{{- fail "replicas can decrease by only one at a time: remove the last member first, with rollcall member remove" -}}
{{- end -}}
{{- end -}}
{{- /* YAML reads an unquoted on or off as a boolean. */ -}}
{{- $config := deepCopy .Values.config -}}
{{- range $key := list "expiry_brake" "http_host_check" -}}
{{- if kindIs "bool" (get $config $key) -}}
{{- $_ := set $config $key (ternary "on" "off" (get $config $key)) -}}
{{- end -}}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
data:
  # Only for the check above.
  cluster-id: {{ .Values.clusterId | quote }}
  # JSON, because toYaml writes large numbers with an exponent.
  config.json: {{ toJson $config | quote }}
  # Every replica is listed, so that no new cluster forms while any of them has data. The lists are
  # kept out of the pod template, so that scaling restarts no pod.
  initial-members: "
    {{- range $i := until (int .Values.replicas) -}}
    {{ if $i }},{{ end }}{{ $name }}-{{ $i }}={{ $name }}-{{ $i }}.{{ include "rollcall.peerDomain" $ }}:7401
    {{- end }}"
  join: {{ include "rollcall.endpoints" . | quote }}
