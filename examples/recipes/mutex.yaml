name: mill-job
version: 1.0.0
stable_keys: true
timeout: 1h
cancel_grace: 30m
input:
  type: object
  required: [machine, program]
  properties: {machine: {type: string}, program: {type: string}}
tasks:
  mill.load: {version: 1.0.0}
  mill.run: {version: 1.0.0}
  mill.stop: {version: 1.0.0}
steps:
  - id: load
    task: mill.load
    input: "${input}"
    timeout: 5m
    compensate: {task: mill.stop, input: "${input}", timeout: 1m}
  - id: run
    after: [load]
    task: mill.run
    input: "${input}"
    timeout: 30m
    retry: {max_attempts: 1}
    compensate: {task: mill.stop, input: "${input}", timeout: 1m}
result: "${steps.run.output}"
