apiVersion: v1
kind: Pod
metadata:
  name: {{ include "orbit.name" . }}-test
  {{- include "orbit.metadata" . | nindent 2 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with .Values.jobPodAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "orbit.pod" . | nindent 2 }}
  restartPolicy: Never
  activeDeadlineSeconds: 180
  containers:
    - name: test
      command: {{- list "sh" "-c" (.Files.Get "files/test.sh") | toYaml | nindent 8 }}
      {{- include "orbit.container" . | nindent 6 }}
      env:
        - {name: ORBIT_ADDRESS, value: {{ include "orbit.address" . | quote }}}
        {{- include "orbit.clientEnv" . | nindent 8 }}
      resources: {{- toYaml .Values.jobResources | nindent 8 }}
  volumes: {{- include "orbit.clientVolumes" . | nindent 4 }}
