name: trade-fair
version: 1.0.0
tasks:
  stands.rent: {version: 1.0.0}
  stands.build: {version: 1.0.0}
  stands.clear: {version: 1.0.0}
  press.invite: {version: 1.0.0}
workflows:
  apology: {version: 1.0.0}
steps:
  - id: stand
    compensate: {task: stands.clear, input: {stand: "${output.stand}", unknown: "${unknown}", fair: "${execution.id}"}}
    steps:
      - {id: rent, task: stands.rent, input: {fair: "${execution.id}"}, retry: {max_attempts: 1}}
      - {id: build, task: stands.build, input: {stand: "${steps.rent.output.stand}"}, retry: {max_attempts: 1}}
    result: {stand: "${steps.rent.output.stand}"}
  - id: press
    task: press.invite
    input: {stand: "${steps.stand.output.stand}"}
    compensate: {workflow: {name: apology}, input: {to: press}}
  - {id: opened, after: [press], await: {signal: opened, timeout: 30d}}
signals: {opened: {}}
---
name: apology
version: 1.0.0
input: {type: object, required: [to]}
tasks: {mail.send: {version: 1.0.0}}
steps: [{id: mail, task: mail.send, input: {to: "${input.to}"}}]
