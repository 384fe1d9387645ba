{{/* The Jobs of an upgrade. The value jobs may be blank. */}}

{{/* This gives a text if the chart is rendered without a cluster, as by Argo CD. With one, even an empty list has fields. */}}
{{- define "gracchus.onlyRendered" -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}true{{ end -}}
{{- end -}}

{{/*
Argo CD creates the objects with these annotations before it runs the Job prepare. No value may remove such an object,
because Argo CD would then also prune before that Job.
*/}}
{{- define "gracchus.beforePrepare" -}}
{argocd.argoproj.io/sync-wave: "-2"}
{{- end -}}

{{/* The file for "gracchus apply", or nothing. */}}
{{- define "gracchus.declared" -}}
{{- with .Values.declared }}{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toYaml . }}{{ end }}{{ end -}}
{{- end -}}

{{/* This takes a dict with root, command, arguments, the hooks of helm and of argo, and the order among equal hooks. */}}
{{- define "gracchus.job" -}}
{{- $root := .root -}}
{{- $name := include "gracchus.name" $root -}}
{{- $values := $root.Values.jobs | default dict -}}
{{- $annotations := set (include "gracchus.description" $root | fromJson) "kubectl.kubernetes.io/default-container" .command -}}
{{- if has .command (list "prepare" "apply") -}}
  {{- $_ := set $annotations "gracchus/declared" (include "gracchus.declared" $root | b64enc) -}}
{{- end -}}
{{- $flags := list "--throttle" $root.Values.scaleDown.throttle -}}
{{- with $values.startTimeoutSeconds -}}
  {{- $flags = append $flags (printf "--start-timeout=%ds" (int .)) -}}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .command }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "gracchus.labels" (list $root "upgrade") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .helm }}
    helm.sh/hook-weight: {{ quote .order }}
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: {{ .argo }}
    argocd.argoproj.io/sync-wave: {{ quote .order }}
spec:
  completionMode: Indexed # lets the Job end beside a sidecar: see cli/kubernetes/sidecar.go
  completions: 1
  backoffLimit: 0
  podFailurePolicy: # a drained node does not fail the upgrade
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "gracchus.podMetadata" (dict "root" $root "component" "upgrade" "annotations" $annotations "values" $values) | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}-upgrade
      restartPolicy: Never
      {{- include "gracchus.podBasics" $root | nindent 6 }}
      nodeSelector: {{ toJson $root.Values.nodeSelector }}
      tolerations: {{ toJson $root.Values.tolerations }}
      containers:
        - name: {{ .command }}
          {{- include "gracchus.container" $root | nindent 10 }}
          command: {{ concat (list "gracchus" "kubernetes" .command $name) .arguments $flags | toJson }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: GRACCHUS_BOOTSTRAP_SERVER
              value: {{ range $i := until (min 3 $root.Values.brokers | int) }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ include "gracchus.brokerDomain" $root }}:9092{{ end }}
            - name: GRACCHUS_COMMAND_CONFIG
              value: /run/gracchus/client.properties
          resources:
            {{- with $values.resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 1Gi}
            {{- end }}
          volumeMounts: {{- include "gracchus.volumeMounts" $root | nindent 12 }}
      {{- /* At an installation, the Secrets may come after prepare. */}}
      volumes: {{- include "gracchus.volumes" (dict "Values" $root.Values "optional" (eq .command "prepare")) | nindent 8 }}
{{- end -}}
