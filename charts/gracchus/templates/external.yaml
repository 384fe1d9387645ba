{{- $name := include "gracchus.name" . -}}
{{- $broker := list . "broker" -}}
{{- $external := .Values.external -}}
{{- if $external.type }}
{{- /* The ordinal -1 stands for the Service that leads to all brokers. */}}
{{- range $ordinal := untilStep -1 (int .Values.brokers) 1 }}
{{- $single := ge $ordinal 0 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external{{ if $single }}-{{ $ordinal }}{{ end }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "gracchus.labels" $broker | nindent 4 }}
  {{- if $single }}
  annotations: {{ toJson $external.annotations | replace "{id}" (add $.Values.firstBrokerId $ordinal | toString) }}
  {{- else }}
  annotations: {{ toJson $external.bootstrapAnnotations }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: {{ $single }}
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "gracchus.selector" $broker | nindent 4 }}
    {{- if $single }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $ordinal }}
    {{- end }}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.nodePort 1 $ordinal }}
      {{- end }}
{{- end }}
{{- end }}
