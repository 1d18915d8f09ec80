apiVersion: v1
kind: Service
metadata:
  name: {{ include "orbit.name" . }}
  {{- include "orbit.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "orbit.serverSelector" . | nindent 4 }}
    # Removing this label from a pod stops new client connections to it.
    orbit/serving: "true"
  ports:
    - {name: http, port: 7400, targetPort: http}
    - {name: grpc, port: 7401, targetPort: grpc}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "orbit.name" . }}-peers
  {{- include "orbit.metadata" . | nindent 2 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Nodes must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "orbit.serverSelector" . | nindent 4 }}
  ports:
    - {name: http, port: 7400, targetPort: http}
    - {name: peer, port: 7402, targetPort: peer}
    - {name: health, port: 7403, targetPort: health}
