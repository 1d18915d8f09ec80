{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "orbit.name" . }}
  {{- include "orbit.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "orbit.serverSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7402}]
      from:
        - podSelector:
            matchLabels: {{- include "orbit.serverSelector" . | nindent 14 }}
    - ports: [{port: 7400}, {port: 7401}]
      from:
        - podSelector:
            matchLabels: {{- include "orbit.releaseSelector" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    - ports: [{port: 7403}]
      from:
        - podSelector:
            matchLabels: {{- include "orbit.releaseSelector" . | nindent 14 }}
        {{- with .Values.networkPolicy.monitoring }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- if (.Values.webhooks).enabled }}
    - ports: [{port: 7404}]
      {{- with .Values.networkPolicy.webhooks }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
