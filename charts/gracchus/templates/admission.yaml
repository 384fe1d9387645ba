{{- if and .Values.scaleDown.admissionPolicy (ne (include "gracchus.zookeeperConnect" .) "embedded") }}
{{- $name := include "gracchus.name" . -}}
# Only the Job prepare can allow fewer pods. It does so with an annotation, after it has emptied their brokers.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "gracchus.clusterWideName" . }}
  labels: {{- include "gracchus.labels" (list . "upgrade") | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $name }}]
  variables:
    - {name: before, expression: "oldObject.spec.?replicas.orValue(0)"}
    - {name: after, expression: "object.spec.?replicas.orValue(0)"}
    - {name: allowed, expression: "oldObject.metadata.?annotations[?'gracchus/scale-down-to'].orValue('')"}
  validations:
    - expression: "object.kind != 'Scale' || variables.after == variables.before"
      message: "scale the brokers with helm upgrade --set brokers=N, which empties a broker before it removes it. To stop all, set maintenance=true"
    - expression: "variables.after >= variables.before || variables.allowed == string(variables.after)"
      message: "the removed brokers may have replicas: use helm upgrade --set brokers=N with its hooks, which empty them first"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "gracchus.clusterWideName" . }}
  labels: {{- include "gracchus.labels" (list . "upgrade") | nindent 4 }}
spec:
  policyName: {{ include "gracchus.clusterWideName" . }}
  validationActions: [Deny]
{{- end }}
