{{/* Takes the root and the name of a route. */}}
{{- define "orbit.fromKafkaSelector" -}}
{{ include "orbit.releaseSelector" (first .) }}
app.kubernetes.io/component: relay-from-kafka
orbit/route: {{ last . | quote }}
{{- end }}

{{/* Takes relay.kafka. */}}
{{- define "orbit.kafkaArgs" -}}
- {{ join "," .brokers | required "relay.fromKafka needs relay.kafka.brokers" | print "--brokers=" | quote }}
{{- if .tls }}
- --kafka-tls
{{- end }}
{{- if .caSecret }}
- --kafka-ca=/etc/orbit/kafka-ca/ca.crt
{{- end }}
{{- if .clientCertSecret }}
- --kafka-client-cert=/etc/orbit/kafka-client/tls.crt
- --kafka-client-key=/etc/orbit/kafka-client/tls.key
{{- end }}
{{- if ne (empty .saslMechanism) (empty .saslSecret) }}
{{- fail "relay.kafka needs both saslMechanism and saslSecret, or neither" }}
{{- end }}
{{- with .saslMechanism }}
- --sasl-mechanism={{ . }}
- --sasl-password-file=/etc/orbit/kafka-sasl/password
{{- end }}
{{- end }}

{{- $relay := (.Values.relay).fromKafka | default dict }}
{{- $kafka := (.Values.relay).kafka | default dict }}
{{- range $name, $route := $relay.routes }}
{{- $selector := include "orbit.fromKafkaSelector" (list $ $name) }}
{{- $host := printf "%s.%s.svc:7400" (include "orbit.name" $) $.Release.Namespace }}
{{- $volumes := list (list "webhook" $route.webhookSecret "secret") }}
{{- if $.Values.tls.enabled }}
{{- $volumes = append $volumes (list "tls" (include "orbit.tlsSecret" $) "ca.crt") }}
{{- end }}
{{- with $kafka.caSecret }}{{ $volumes = append $volumes (list "kafka-ca" . "ca.crt") }}{{ end }}
{{- with $kafka.clientCertSecret }}{{ $volumes = append $volumes (list "kafka-client" . "tls.crt" "tls.key") }}{{ end }}
{{- with $kafka.saslSecret }}{{ $volumes = append $volumes (list "kafka-sasl" . "password") }}{{ end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "orbit.name" $ }}-from-kafka-{{ $name }}
  {{- include "orbit.metadata" $ | nindent 2 }}
spec:
  replicas: {{ $relay.replicas }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector | nindent 8 }}
        {{- with $.Values.commonLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "orbit.pod" $ | nindent 6 }}
      # The relay may need 35 s to finish its requests, commit and leave its group.
      terminationGracePeriodSeconds: 45
      containers:
        - name: relay
          image: {{ include "orbit.image" $ | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {{- toYaml $.Values.securityContext | nindent 12 }}
          command: [/usr/bin/orbit-relay, from-kafka]
          args:
            {{- include "orbit.kafkaArgs" $kafka | nindent 12 }}
            - {{ print "--topic=" $route.topic | quote }}
            - {{ print "--group=" $route.group | quote }}
            {{- with $route.deadLetter }}
            - {{ print "--dead-letter=" . | quote }}
            {{- end }}
            - --webhook={{ ternary "https" "http" $.Values.tls.enabled }}://{{ $host }}/hooks/{{ $route.webhook }}
            - --secret-file=/etc/orbit/webhook/secret
            - --health-listen=:7405
            {{- if $.Values.tls.enabled }}
            - --ca=/etc/orbit/tls/ca.crt
            {{- end }}
            {{- with $relay.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- if or $kafka.saslSecret $relay.extraEnv }}
          env:
            {{- with $kafka.saslSecret }}
            - {name: ORBIT_RELAY_SASL_USERNAME, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}}
            {{- end }}
            {{- with $relay.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- end }}
          ports: [{name: health, containerPort: 7405}]
          livenessProbe: {httpGet: {path: /livez, port: health}}
          readinessProbe: {httpGet: {path: /readyz, port: health}}
          resources: {{- toYaml $relay.resources | nindent 12 }}
          volumeMounts:
            {{- range $volumes }}
            - {name: {{ first . }}, mountPath: /etc/orbit/{{ first . }}, readOnly: true}
            {{- end }}
      volumes:
        {{- range $volumes }}{{ include "orbit.secretVolume" . | nindent 8 }}{{ end }}
{{- if $.Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "orbit.name" $ }}-from-kafka-{{ $name }}
  {{- include "orbit.metadata" $ | nindent 2 }}
    {{- with $.Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  podMetricsEndpoints:
    - {port: health, interval: {{ $.Values.serviceMonitor.interval }}}
{{- end }}
{{- end }}
