{{- if .Values.tls.certManager.issuerRef.name -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "orbit.name" . }}
  {{- include "orbit.metadata" . | nindent 2 }}
spec:
  secretName: {{ include "orbit.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  duration: {{ .Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  commonName: {{ include "orbit.name" . }}
  dnsNames:
    - {{ .Values.tls.peerName }}
    - localhost
    - "*.{{ include "orbit.peerDomain" . }}"
    {{- range include "orbit.dnsSuffixes" . | fromJsonArray }}
    - {{ include "orbit.name" $ }}{{ . }}
    {{- if ($.Values.webhooks).enabled }}
    - {{ include "orbit.name" $ }}-webhooks{{ . }}
    {{- end }}
    {{- end }}
    {{- $addresses := list }}
    {{- range .Values.extraHostNames }}
    {{- if include "orbit.isAddress" . }}{{ $addresses = append $addresses . }}{{ else }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
  {{- with $addresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
