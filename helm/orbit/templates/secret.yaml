{{- if not .Values.auth.existingSecret -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "orbit.authSecret" . }}
  {{- include "orbit.metadata" . | nindent 2 }}
  # Kept like the volumes, so that clients still have valid tokens after a reinstall.
  annotations: {helm.sh/resource-policy: keep}
type: Opaque
data:
  {{- $existing := lookup "v1" "Secret" .Release.Namespace (include "orbit.authSecret" .) }}
  {{- range list "admin-token" "worker-token" "cluster-secret" }}
  {{ . }}: {{ dig "data" . (randAlphaNum 48 | b64enc) $existing | quote }}
  {{- end }}
{{- end }}
