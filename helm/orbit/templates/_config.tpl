{{/* The node settings that the chart manages. Kubernetes expands the $(…) references. */}}
{{- define "orbit.managedConfig" -}}
data_dir: /var/lib/orbit/data
node.name: $(POD_NAME)
cluster.name: {{ include "orbit.name" . }}
cluster.shards: {{ .Values.shards }}
cluster.seeds:
  {{- range include "orbit.seeds" . | fromYamlArray }}
  - {{ . }}:7402
  {{- end }}
cluster.init_needs_all_seeds: true
cluster.secret_file: /etc/orbit/auth/cluster-secret
http.listen: 0.0.0.0:7400
grpc.listen: 0.0.0.0:7401
peer.listen: 0.0.0.0:7402
health.listen: 0.0.0.0:7403
peer.advertise: $(POD_NAME).{{ include "orbit.peerDomain" . }}:7402
http.names:
  {{- range include "orbit.dnsSuffixes" . | fromJsonArray }}
  - {{ include "orbit.name" $ }}{{ . }}
  - $(POD_NAME).{{ include "orbit.name" $ }}-peers{{ . }}
  {{- end }}
  {{- with .Values.extraHostNames }}{{ toYaml . | nindent 2 }}{{ end }}
limits.memory_bytes: $(MEMORY_LIMIT)
auth.admin_token_file: /etc/orbit/auth/admin-token
auth.worker_token_file: /etc/orbit/auth/worker-token
{{- if .Values.auth.callersSecret }}
auth.callers_file: /etc/orbit/callers/callers.toml
{{- end }}
{{- if .Values.tls.enabled }}
tls.cert: /etc/orbit/tls/tls.crt
tls.key: /etc/orbit/tls/tls.key
tls.ca: /etc/orbit/tls/ca.crt
tls.peer_name: {{ .Values.tls.peerName }}
tls.optional: {{ .Values.tls.optional }}
{{- end }}
{{- if .Values.otlp.endpoint }}
otlp.endpoint: {{ .Values.otlp.endpoint | quote }}
otlp.protocol: {{ .Values.otlp.protocol }}
{{- end }}
{{- end }}

{{/* All node settings as environment variables, so that a change restarts the pods one at a time. */}}
{{- define "orbit.configEnv" -}}
{{- $managed := include "orbit.managedConfig" . | fromYaml }}
{{- $custom := dict }}
{{- range $section, $content := .Values.config }}
  {{- if kindIs "map" $content }}
    {{- range $key, $value := $content }}{{ $_ := set $custom (print $section "." $key) $value }}{{ end }}
  {{- else }}
    {{- $_ := set $custom $section $content }}
  {{- end }}
{{- end }}
{{- range $key, $_ := $custom }}
  {{- if hasKey $managed $key }}
    {{- fail (printf "config.%s is managed by the chart, so remove it and see values.yaml." $key) }}
  {{- end }}
{{- end }}
{{- range $key, $value := merge $custom $managed }}
{{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end }}
{{- if not (kindIs "invalid" $value) }}
- name: ORBIT_{{ $key | replace "." "_" | upper }}
  {{- /* toJson keeps large numbers out of exponent notation. */}}
  value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
{{- end }}
{{- end }}
{{- end }}
