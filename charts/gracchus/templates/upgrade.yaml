{{- $name := include "gracchus.name" . -}}

{{/* This takes a dict with root, command, arguments and hooks. */}}
{{- define "gracchus.job" -}}
{{- $root := .root -}}
{{- $name := include "gracchus.name" $root -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .command }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "gracchus.labels" (list $root "upgrade") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  podFailurePolicy: # a drained node does not fail the upgrade
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "gracchus.selector" (list $root "upgrade") | nindent 8 }}
      annotations:
        gracchus/spec: {{ include "gracchus.spec" $root | quote }}
    spec:
      serviceAccountName: {{ $name }}-upgrade
      restartPolicy: Never
      {{- include "gracchus.podBasics" $root | nindent 6 }}
      nodeSelector: {{ toJson $root.Values.nodeSelector }}
      tolerations: {{ toJson $root.Values.tolerations }}
      containers:
        - name: {{ .command }}
          {{- include "gracchus.container" $root | nindent 10 }}
          command: {{ concat (list "gracchus" "kubernetes" .command $name) .arguments (list "--throttle" $root.Values.scaleDown.throttle) | toJson }}
          env:
            - name: GRACCHUS_BOOTSTRAP_SERVER
              value: {{ range $i := until (min 3 $root.Values.brokers | int) }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ include "gracchus.brokerDomain" $root }}:9092{{ end }}
            - name: GRACCHUS_COMMAND_CONFIG
              value: /run/gracchus/client.properties
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 1Gi}
          volumeMounts: {{- include "gracchus.volumeMounts" $root | nindent 12 }}
      volumes: {{- include "gracchus.volumes" $root | nindent 8 }}
{{- end -}}

{{- if ne (include "gracchus.zookeeperConnect" .) "embedded" }}
# This empties the brokers that an upgrade or a rollback removes. It also needs the new image and Secrets, so it
# catches a wrong name. If it fails, Helm changes nothing.
{{ include "gracchus.job" (dict "root" . "command" "prepare" "arguments" (list (int .Values.brokers | toString))
  "hooks" (ternary "pre-upgrade,pre-rollback" "pre-rollback" .Release.IsUpgrade)) }}
---
{{- end }}
# This restarts the outdated brokers one by one, and ends when all are ready.
{{ include "gracchus.job" (dict "root" . "command" "roll" "arguments" list "hooks" "post-install,post-upgrade,post-rollback") }}
