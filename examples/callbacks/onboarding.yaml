name: onboarding
version: 1.0.0
tasks: {vendor.submit: {version: 1.0.0}}
signals: {verdict: {type: object}}
steps:
  - {id: submit, task: vendor.submit}
  - id: verdict
    await: {signal: verdict, key: "${steps.submit.output.check_id}", timeout: 3d}
result: "${steps.verdict.output}"
