{{- define "orbit.relaySelector" -}}
{{ include "orbit.releaseSelector" . }}
app.kubernetes.io/component: relay-postgres
{{- end }}

{{- if ((.Values.relay).postgres).enabled -}}
{{- $relay := .Values.relay.postgres -}}
{{- $database := required "relay.postgres needs databaseSecret, a Secret with the key url" $relay.databaseSecret -}}
{{- $token := required "relay.postgres needs tokenSecret, a Secret with the key token" $relay.tokenSecret -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "orbit.name" . }}-relay-postgres
  {{- include "orbit.metadata" . | nindent 2 }}
spec:
  replicas: {{ $relay.replicas }}
  selector:
    matchLabels: {{- include "orbit.relaySelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "orbit.relaySelector" . | nindent 8 }}
        {{- with .Values.commonLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "orbit.pod" . | nindent 6 }}
      containers:
        - name: relay
          image: {{ include "orbit.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          command: [/usr/bin/orbit-relay, postgres]
          args:
            - --addresses={{ include "orbit.name" . }}.{{ .Release.Namespace }}.svc:7401
            - --token-file=/etc/orbit/relay/token
            - --health-listen=:7405
            {{- if .Values.tls.enabled }}
            - --ca=/etc/orbit/tls/ca.crt
            {{- end }}
            {{- with $relay.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - {name: ORBIT_RELAY_DATABASE, valueFrom: {secretKeyRef: {name: {{ $database | quote }}, key: url}}}
            {{- with $relay.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports: [{name: health, containerPort: 7405}]
          livenessProbe: {httpGet: {path: /livez, port: health}}
          readinessProbe: {httpGet: {path: /readyz, port: health}}
          resources: {{- toYaml $relay.resources | nindent 12 }}
          volumeMounts:
            - {name: token, mountPath: /etc/orbit/relay, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/orbit/tls, readOnly: true}
            {{- end }}
            {{- with $relay.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "orbit.secretVolume" (list "token" $token "token") | nindent 8 }}
        {{- if .Values.tls.enabled }}
        {{- include "orbit.secretVolume" (list "tls" (include "orbit.tlsSecret" .) "ca.crt") | nindent 8 }}
        {{- end }}
        {{- with $relay.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "orbit.name" . }}-relay-postgres
  {{- include "orbit.metadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "orbit.relaySelector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: health, interval: {{ .Values.serviceMonitor.interval }}}
{{- end }}
{{- end }}
