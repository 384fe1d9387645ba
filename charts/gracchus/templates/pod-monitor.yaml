{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "gracchus.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "gracchus.labels" (list . "broker") | fromYaml) (.Values.metrics.podMonitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "gracchus.selector" (list . "broker") | nindent 6 }}
  podMetricsEndpoints:
    - {port: http, path: /metrics, interval: {{ quote .Values.metrics.podMonitor.interval }}}
{{- end }}
