name: house-sale
version: 1.0.0
input:
  type: object
  required: [house]
  properties: {house: {type: string}}
tasks:
  notary.sign: {version: 1.0.0}
workflows:
  inspection: {version: 1.0.0}
steps:
  - id: inspect
    workflow: {name: inspection}
    input: {house: "${input.house}"}
    retry: {max_attempts: 2, initial_delay: 1d, max_delay: 1d, jitter: 0}
    on_failure:
      - {when: "error.code == 'CHILD_TIMED_OUT'", then: continue}
  - {id: sign, task: notary.sign, input: {house: "${input.house}", report: "${steps.inspect.output}"}}
result: {report: "${steps.inspect.output}", inspection_error: "${steps.inspect.error.code}"}
---
name: inspection
version: 1.0.0
timeout: 14d
input:
  type: object
  required: [house]
  properties: {house: {type: string}}
tasks:
  inspectors.visit: {version: 1.0.0}
steps:
  - {id: visit, task: inspectors.visit, input: {house: "${input.house}"}, retry: {max_attempts: 1}}
result: {grade: "${steps.visit.output.grade}"}
