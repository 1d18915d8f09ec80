# A vendor reports its verdict under its own check id, and knows no execution id (L7).
name: verdict-by-key
version: 1.0.0
tasks:
  submit: {version: 1.0.0}
signals:
  verdict: {}
steps:
  - id: submit
    task: submit
    timeout: 1d
    heartbeat_timeout: 30s
    retry: {max_attempts: 1}
  - id: verdict
    await: {signal: verdict, key: "${steps.submit.output.check_id}", timeout: 3d}
result: "${steps.verdict.output}"
---
name: applicant
version: 1.0.0
steps:
  - id: check
    workflow: {name: verdict-by-key, version: 1.0.0}
result: "${steps.check.output}"
