{{- if .Values.dashboards.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "orbit.name" . }}-dashboards
  {{- include "orbit.metadata" . | nindent 2 }}
    {{- with .Values.dashboards.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  {{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
  orbit-{{ base $path }}: {{ $.Files.Get $path | toJson }}
  {{- end }}
{{- end }}
