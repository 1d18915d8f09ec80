name: mill-job
version: 1.0.0
cancel_grace: 30m
input:
  type: object
  required: [machine, program]
  properties: {machine: {type: string}, program: {type: string}}
tasks:
  mill.run: {version: 1.0.0}
  mill.stop: {version: 1.0.0}
signals:
  granted: {type: object}
steps:
  - id: ask
    signal: {execution: "${input.machine}", name: request, payload: {from: "${execution.id}"}}
    compensate:
      signal: {execution: "${input.machine}", name: release, payload: {from: "${execution.id}"}}
      always: true
  - {id: turn, after: [ask], await: {signal: granted, timeout: 8h}}
  - id: run
    after: [turn]
    task: mill.run
    input: {program: "${input.program}"}
    timeout: 30m
    retry: {max_attempts: 1}
    compensate: {task: mill.stop, input: {machine: "${input.machine}"}, timeout: 1m}
result: "${steps.run.output}"
---
name: machine
version: 1.0.0
signals:
  request: {type: object, required: [from]}
  release: {type: object, required: [from]}
queries:
  last_holder: "steps.turns.output.holder"
steps:
  - id: turns
    repeat: {until: "iteration == 500"}
    steps:
      - {id: turn_of, await: {signal: request}}
      - id: grant
        signal: {execution: "${steps.turn_of.output.from}", name: granted}
        on_failure: continue
      - id: released
        after: [grant]
        await:
          signal: release
          where: "payload.from == steps.turn_of.output.from"
          timeout: "${steps.grant.status == 'succeeded' ? '1h' : '10s'}"
          on_timeout: continue
    result: {holder: "${steps.turn_of.output.from}"}
  - {id: again, after: [turns], continue_as_new: {input: {}}}
