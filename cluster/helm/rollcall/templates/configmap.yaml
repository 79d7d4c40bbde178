{{- if include "rollcall.hasServers" . -}}
{{- $name := include "rollcall.name" . -}}
{{- if eq .Values.dnsZone .Values.clusterDomain -}}
{{- fail "dnsZone must differ from clusterDomain, which the DNS server of Kubernetes is authoritative for" -}}
{{- end -}}
{{- if and (not .Values.backup.claimName) (pick .Values.config "backup_every" "backup_keep") -}}
{{- fail "config.backup_every and config.backup_keep need backup.claimName" -}}
{{- end -}}
{{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict -}}
{{- if and .Release.IsUpgrade (not $installed) -}}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items -}}
{{- $isOwn := eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name -}}
{{- if and $isOwn (dig "data" "initial-members" "" .) (eq (dig "data" "cluster-id" "" .) $.Values.clusterId) -}}
{{- fail (printf "the name cannot be changed, because the volumes belong to it: set fullnameOverride=%s" .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $installed -}}
{{- if ne (get . "cluster-id") $.Values.clusterId -}}
{{- fail (printf "clusterId cannot be changed: keep %s" (get . "cluster-id")) -}}
{{- end -}}
{{- if gt (sub (len (splitList "," (get . "initial-members"))) $.Values.replicas) 1 -}}
{{- fail "replicas can decrease by only one at a time: remove the last member first, with rollcall member remove" -}}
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
  # Only for the check above and the admission policy.
  cluster-id: {{ .Values.clusterId | quote }}
  # Only the pods of releases up to 0.3.0 mount this, so an upgrade leaves it unchanged.
  config.json: {{ get $installed "config.json" | default (include "rollcall.config" .) | quote }}
  # Every replica is listed, so that no new cluster forms while any of them has data. The lists are
  # kept out of the pod template, so that scaling restarts no pod.
  initial-members: "
    {{- range $i := until (int .Values.replicas) -}}
    {{ if $i }},{{ end }}{{ $name }}-{{ $i }}={{ $name }}-{{ $i }}.{{ include "rollcall.peerDomain" $ }}:7401
    {{- end }}"
  join: {{ include "rollcall.endpoints" . | quote }}
{{- end }}
