{{- $name := include "gracchus.name" . -}}
{{- $broker := list . "broker" -}}
# Clients inside Kubernetes begin here.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gracchus.labels" $broker | nindent 4 }}
spec:
  selector: {{- include "gracchus.selector" $broker | nindent 4 }}
  ports:
    - {name: internal, port: 9092, targetPort: internal}
---
# This gives each broker a DNS name. The others need it before the pod is ready, and while it stops.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-brokers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "gracchus.labels" $broker | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "gracchus.selector" $broker | nindent 4 }}
  ports:
    - {name: broker, port: 9091, targetPort: broker}
    - {name: internal, port: 9092, targetPort: internal}
    - {name: http, port: 9644, targetPort: http}
