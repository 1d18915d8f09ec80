{{- if (.Values.webhooks).enabled -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "orbit.name" . }}-webhooks
  {{- include "orbit.metadata" . | nindent 2 }}
    app.kubernetes.io/component: webhooks
  {{- with (.Values.webhooks.service).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ (.Values.webhooks.service).type | default "ClusterIP" }}
  {{- range $key, $value := pick .Values.service "ipFamilyPolicy" "ipFamilies" }}
  {{- if $value }}{{ dict $key $value | toYaml | nindent 2 }}{{ end }}
  {{- end }}
  selector: {{- include "orbit.serverSelector" . | nindent 4 }}
    orbit/serving: "true"
  ports:
    - {name: http, port: 7404, targetPort: webhooks{{ include "orbit.appProtocol" (list . "http") }}}
{{- $ingress := .Values.webhooks.ingress | default dict }}
{{- if $ingress.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "orbit.name" . }}-webhooks
  {{- include "orbit.metadata" . | nindent 2 }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - hosts: [{{ quote $ingress.host }}]
      secretName: {{ quote . }}
  {{- end }}
  rules:
    - host: {{ quote $ingress.host }}
      http:
        paths:
          {{- range list "/hooks" "/v1/callbacks" }}
          - path: {{ . }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "orbit.name" $ }}-webhooks
                port: {name: http}
          {{- end }}
{{- end }}
{{- end }}
