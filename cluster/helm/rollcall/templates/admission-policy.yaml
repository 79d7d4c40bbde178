{{- /* The checks of configmap.yaml, for tools that render the chart without `lookup`. */ -}}
{{- $enabled := dig "admissionPolicy" "enabled" false .Values.AsMap -}}
{{- if and $enabled (include "rollcall.hasServers" .) -}}
{{- $name := include "rollcall.name" . -}}
{{- $policy := printf "%s.%s" $name .Release.Namespace -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ .Release.Namespace | quote }} }
    # Not statefulsets/scale: a recovery stops all pods with kubectl scale.
    resourceRules:
      - apiGroups: ["", apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [configmaps, statefulsets]
        resourceNames: [{{ quote $name }}]
  # Each has the old value, and then the new one.
  variables:
    - name: ids
      expression: >-
        [dyn(oldObject), dyn(object)].map(o, o.kind == 'ConfigMap' ? o.data['cluster-id'] :
        dyn(o.spec.template.spec.containers.filter(c, c.name == 'rollcall')[0].args.filter(a, a.startsWith('--cluster-id='))))
    - name: replicas
      expression: >-
        [dyn(oldObject), dyn(object)].map(o, o.kind == 'ConfigMap' ?
        size(o.data['initial-members'].split(',')) : int(o.spec.replicas))
  validations:
    - expression: variables.ids[0] == variables.ids[1]
      message: "clusterId cannot be changed: keep its value"
    - expression: variables.replicas[0] - variables.replicas[1] <= 1
      message: "replicas can decrease by only one at a time: remove the last member first, with rollcall member remove"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "rollcall.labels" (list . "server") | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
