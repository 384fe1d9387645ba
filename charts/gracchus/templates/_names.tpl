{{/* The names and labels of the release's objects. */}}

{{- define "gracchus.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-gracchus" .Release.Name) (contains "gracchus" .Release.Name)) -}}
{{- end -}}

{{/* The name of an object that belongs to no namespace. A dot separates the parts, because neither can have one. */}}
{{- define "gracchus.clusterWideName" -}}
{{ include "gracchus.name" . }}.{{ .Release.Namespace }}
{{- end -}}

{{- define "gracchus.serviceDomain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Each broker has a DNS name below this one. */}}
{{- define "gracchus.brokerDomain" -}}
{{ include "gracchus.name" . }}-brokers.{{ include "gracchus.serviceDomain" . }}
{{- end -}}

{{/* The DNS names of the servers of the release's own ensemble, with spaces between them. */}}
{{- define "gracchus.zookeeperHosts" -}}
{{- $name := printf "%s-zookeeper" (include "gracchus.name" .) -}}
{{- range $i := until (int .Values.zookeeper.servers) -}}
{{ if $i }} {{ end }}{{ $name }}-{{ $i }}.{{ $name }}.{{ include "gracchus.serviceDomain" $ }}
{{- end -}}
{{- end -}}

{{- define "gracchus.zookeeperConnect" -}}
{{- if .Values.zookeeper.servers -}}
{{ include "gracchus.zookeeperHosts" . | replace " " ":2181," }}:2181
{{- else -}}
{{ .Values.zookeeper.connect | default "embedded" }}
{{- end -}}
{{- end -}}

{{/* The Secret with jaas.conf for ZooKeeper, or nothing. */}}
{{- define "gracchus.jaasSecret" -}}
{{- if .Values.zookeeper.jaasSecret -}}
{{ .Values.zookeeper.jaasSecret }}
{{- else if .Values.zookeeper.servers -}}
{{ include "gracchus.name" . }}-zookeeper
{{- end -}}
{{- end -}}

{{- define "gracchus.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* These two take a list: the root context and a component. Pods get only the first, so a new chart version alone restarts none. */}}
{{- define "gracchus.selector" -}}
app.kubernetes.io/name: gracchus
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{- define "gracchus.labels" -}}
{{ include "gracchus.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
helm.sh/chart: gracchus-{{ (first .).Chart.Version | replace "+" "_" }}
{{- end -}}
