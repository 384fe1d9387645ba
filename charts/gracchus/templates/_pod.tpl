{{/* Parts that several pods have in common. */}}

{{/* This takes a dict with root, component, the chart's own annotations, and values that have podLabels and podAnnotations. */}}
{{- define "gracchus.podMetadata" -}}
{{- $labels := include "gracchus.selector" (list .root .component) | fromYaml -}}
labels: {{- merge $labels (.values.podLabels | default dict) (include "gracchus.texts" (.root.Values.global).podLabels | fromJson) | toYaml | nindent 2 }}
annotations: {{- merge .annotations (.values.podAnnotations | default dict) (include "gracchus.texts" (.root.Values.global).podAnnotations | fromJson) | toYaml | nindent 2 }}
{{- end -}}

{{/*
This takes a global value, and returns its entries as texts. All charts of a parent share these values, and others may give
the same name another type. So it leaves out what cannot be a label or an annotation.
*/}}
{{- define "gracchus.texts" -}}
{{- $texts := dict -}}
{{- range $name, $value := ternary . dict (kindIs "map" .) -}}
  {{- if kindIs "string" $value -}}
    {{- $_ := set $texts $name $value -}}
  {{- else if has (kindOf $value) (list "bool" "float64" "int64") -}}
    {{- $_ := set $texts $name (toJson $value) -}}
  {{- end -}}
{{- end -}}
{{- toJson $texts -}}
{{- end -}}

{{/* The annotations that describe the cluster to a broker or a Job. */}}
{{- define "gracchus.description" -}}
{{- dict "gracchus/spec" (include "gracchus.spec" .) "gracchus/topology" (include "gracchus.topology" .) | toJson -}}
{{- end -}}

{{- define "gracchus.podBasics" -}}
enableServiceLinks: false
securityContext:
  {{- $fixed := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- merge $fixed (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- $secrets := .Values.imagePullSecrets | default list }}
{{- $global := (.Values.global).imagePullSecrets }}
{{- range ternary $global list (kindIs "slice" $global) }}
  {{- $name := . }}
  {{- if kindIs "map" . }}{{ $name = .name }}{{ end }}
  {{- if kindIs "string" $name }}{{ $secrets = append $secrets (dict "name" $name) }}{{ end }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{- define "gracchus.containerBasics" -}}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{- define "gracchus.container" -}}
image: {{ include "gracchus.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "gracchus.containerBasics" . }}
{{- end -}}

{{/* This takes values with nodeSelector, tolerations and affinity. */}}
{{- define "gracchus.placement" -}}
nodeSelector: {{ toJson .nodeSelector }}
tolerations: {{ toJson .tolerations }}
affinity: {{ toJson .affinity }}
{{- end -}}

{{/* This takes a list: the root context and a component. */}}
{{- define "gracchus.spread" -}}
{{- range $key := list "kubernetes.io/hostname" (first .).Values.racks.label | compact | uniq }}
- topologyKey: {{ quote $key }}
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
  labelSelector:
    matchLabels: {{- include "gracchus.selector" $ | nindent 6 }}
{{- end }}
{{- end -}}

{{/* This takes values with size and className. */}}
{{- define "gracchus.volumeClaim" -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    resources:
      requests: {storage: {{ quote .size }}}
    {{- with .className }}
    storageClassName: {{ quote . }}
    {{- end }}
{{- end -}}

{{/* The volumes that cli/kubernetes/podconfig reads and writes. This takes a dict with Values, and optional for the Secrets. */}}
{{- define "gracchus.volumes" -}}
- name: chart
  downwardAPI:
    items:
      - path: spec.json
        fieldRef: {fieldPath: "metadata.annotations['gracchus/spec']"}
- name: run
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- with .Values.tls.secret }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440{{ if $.optional }}, optional: true{{ end }}}
{{- end }}
{{- with .Values.auth.secret }}
- name: users
  secret: {secretName: {{ quote . }}, defaultMode: 0440{{ if $.optional }}, optional: true{{ end }}}
{{- end }}
{{- end -}}

{{- define "gracchus.volumeMounts" -}}
- {name: chart, mountPath: /etc/gracchus/chart, readOnly: true}
- {name: run, mountPath: /run/gracchus}
{{- if .Values.tls.secret }}
- {name: tls, mountPath: /etc/gracchus/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.secret }}
- {name: users, mountPath: /etc/gracchus/users, readOnly: true}
{{- end }}
{{- end -}}
