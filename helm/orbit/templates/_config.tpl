{{/* The node settings that the chart manages. Kubernetes expands the $(…) references. */}}
{{- define "orbit.managedConfig" -}}
data_dir: /var/lib/orbit/data
node.name: $(POD_NAME)
{{- if include "orbit.zoneField" . }}
node.zone: $(POD_ZONE)
{{- end }}
cluster.name: {{ include "orbit.name" . }}
cluster.shards: {{ .Values.shards }}
cluster.seeds:
  {{- range include "orbit.seeds" . | fromYamlArray }}
  - {{ . }}:7402
  {{- end }}
cluster.init_needs_all_seeds: true
cluster.secret_file: /etc/orbit/auth/cluster-secret
{{- /* [::] accepts both IP families. */}}
http.listen: "[::]:7400"
grpc.listen: "[::]:7401"
peer.listen: "[::]:7402"
health.listen: "[::]:7403"
{{- if (.Values.webhooks).enabled }}
webhooks.listen: "[::]:7404"
{{- end }}
{{- if (.Values.webhooks).publicUrl }}
webhooks.public_url: {{ .Values.webhooks.publicUrl | quote }}
{{- else if ((.Values.webhooks).ingress).host }}
webhooks.public_url: https://{{ .Values.webhooks.ingress.host }}
{{- end }}
peer.advertise: $(POD_NAME).{{ include "orbit.peerDomain" . }}:7402
http.names:
  {{- range include "orbit.dnsSuffixes" . | fromJsonArray }}
  - {{ include "orbit.name" $ }}{{ . }}
  - $(POD_NAME).{{ include "orbit.name" $ }}-peers{{ . }}
  {{- end }}
  {{- with .Values.extraHostNames }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with .Values.persistence.eraseInterval }}
storage.erase_interval: {{ quote . }}
{{- end }}
limits.memory_bytes: $(MEMORY_LIMIT)
auth.admin_token_file: /etc/orbit/auth/admin-token
auth.worker_token_file: /etc/orbit/auth/worker-token
{{- if .Values.auth.callersSecret }}
auth.callers_file: /etc/orbit/callers/callers.toml
{{- end }}
{{- if (.Values.auth.serviceAccounts).issuer }}
auth.oidc_issuer: {{ .Values.auth.serviceAccounts.issuer | quote }}
auth.oidc_audience: {{ .Values.auth.serviceAccounts.audience | default "orbit" | quote }}
{{- /* Default RBAC lets every service account read these keys. The issuer's own URL may be unreachable. */}}
auth.oidc_jwks_url: https://kubernetes.default.svc/openid/v1/jwks
auth.oidc_token_file: /etc/orbit/kubernetes/token
auth.oidc_ca: /etc/orbit/kubernetes/ca.crt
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
{{- include "orbit.backupConfig" . }}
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
    {{- fail (printf "config.%s is managed by the chart, so see values.yaml or use extraEnv." $key) }}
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

{{/* OTLP resource attributes, which tell apart releases that have one name in different namespaces. */}}
{{- define "orbit.resourceAttributes" -}}
{{- $namespace := .Release.Namespace }}
{{- $attributes := dict "service.namespace" $namespace "k8s.namespace.name" $namespace }}
{{- $_ := set $attributes "k8s.statefulset.name" (include "orbit.name" .) }}
{{- $_ := set $attributes "k8s.pod.name" "$(POD_NAME)" }}
{{- range $key, $value := .Values.otlp.resourceAttributes }}
  {{- $_ := set $attributes $key (urlquery $value | replace "+" "%20") }}
{{- end }}
{{- $pairs := list }}
{{- range $key, $value := $attributes }}
  {{- if $value }}{{ $pairs = append $pairs (print $key "=" $value) }}{{ end }}
{{- end }}
{{- join "," $pairs }}
{{- end }}

{{- define "orbit.managedEnv" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- with include "orbit.zoneField" . }}
- {name: POD_ZONE, valueFrom: {fieldRef: {fieldPath: {{ quote . }}}}}
{{- end }}
- {name: MEMORY_LIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}}
{{- include "orbit.configEnv" . }}
- {name: OTEL_RESOURCE_ATTRIBUTES, value: {{ include "orbit.resourceAttributes" . | quote }}}
{{- /* For `kubectl exec POD -- orbit ...` */}}
- {name: ORBIT_ADDRESS, value: "{{ include "orbit.scheme" . }}://localhost:7400"}
{{ include "orbit.clientEnv" . }}
{{- end }}

{{/*
The variables of a node. Each name appears once, because server-side apply refuses duplicates.
$(NAME) expands only earlier variables, so extraEnv comes last, except for those that the chart refers to.
*/}}
{{- define "orbit.serverEnv" -}}
{{- $extra := dict }}
{{- $extraEnv := deepCopy (.Values.extraEnv | default list) }}
{{- range $extraEnv }}{{ $_ := set $extra .name . }}{{ end }}
{{- $referenced := list "POD_NAME" "MEMORY_LIMIT" }}
{{- if include "orbit.zoneField" . }}{{ $referenced = append $referenced "POD_ZONE" }}{{ end }}
{{- $env := list }}
{{- range include "orbit.managedEnv" . | fromYamlArray }}
  {{- $replacement := get $extra .name }}
  {{- if not $replacement }}
    {{- $env = append $env . }}
  {{- else if has .name $referenced }}
    {{- $env = append $env $replacement }}
  {{- else if kindIs "string" $replacement.value }}
    {{- /* A replacement can extend the chart's value by referring to its own name. */}}
    {{- $_ := set $replacement "value" (replace (printf "$(%s)" .name) .value $replacement.value) }}
  {{- end }}
{{- end }}
{{- range $extraEnv }}
  {{- if not (has .name $referenced) }}{{ $env = append $env . }}{{ end }}
{{- end }}
{{- toYaml $env }}
{{- end }}
