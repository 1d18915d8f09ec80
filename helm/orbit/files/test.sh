# shellcheck shell=sh
# Runs a one-task workflow through the client Service, with the admin token and the worker token.
set -e
cat >/tmp/helm-test.yaml <<'END'
name: helm-test
version: 1.0.0
tasks:
  helm-test.echo: {version: 1.0.0}
steps:
  - {id: echo, task: helm-test.echo, input: hello}
result: "${steps.echo.output}"
END
orbit deploy /tmp/helm-test.yaml --retry-for 60s
ORBIT_TOKEN_FILE=/etc/orbit/auth/worker-token orbit worker exec --task helm-test.echo@1.0.0 -- cat &
orbit start helm-test --wait --retry-for 60s
kill $!
wait
