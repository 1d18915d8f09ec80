# Expected, bot succeeds: completed {by: bot}. Expected, bot says failed: robot closes (failed),
# compensate:robot.item deletes the queue item, StepFailed robot handled=true,
# manual waits for a person; completed {by: person}; the step outside (ticket) is not undone.
# Expected, bot silent for 60 s: the same through AWAIT_TIMEOUT.
name: robot-or-person
version: 1.0.0
tasks: {tickets.open: {version: 1.0.0}, tickets.close: {version: 1.0.0}, rpa.add_item: {version: 1.0.0}, rpa.delete_item: {version: 1.0.0}}
signals: {bot_status: {type: object, required: [status]}, manual_done: {type: object}}
steps:
  # orbit: allow (`output` is null after an unknown outcome)
  - {id: ticket, task: tickets.open, compensate: {task: tickets.close, input: {id: "${output.id}"}}}
  - id: robot
    after: [ticket]
    on_failure: continue
    steps:
      # orbit: allow (`output` is null after an unknown outcome)
      - {id: item, task: rpa.add_item, compensate: {task: rpa.delete_item, input: {id: "${output.id}"}}}
      - {id: status, after: [item], await: {signal: bot_status, until: "last.payload.status != 'started'", timeout: 60s}}
      - {id: verdict, compute: "steps.status.output[size(steps.status.output) - 1].status"}
      - {id: bad, when: "steps.verdict.output != 'completed'", fail: {code: ITEM_FAILED, message: "${steps.verdict.output}"}}
    result: "${steps.verdict.output}"
  - {id: manual, when: "steps.robot.status == 'failed'", await: {signal: manual_done}}
result: {by: "${steps.robot.status == 'succeeded' ? 'bot' : 'person'}", why: "${steps.robot.error.code}"}
