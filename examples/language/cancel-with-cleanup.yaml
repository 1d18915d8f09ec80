# A cancel while a task runs: its worker gets a grace to answer, then its work is undone.
# Expected, cancel while `long` runs and its worker stops within the grace by finishing: its result is recorded, then
# compensate:long, WorkflowCancelled{compensation: completed}.
# Expected, its worker never answers: after cancel_grace (30 s) the outcome is unknown, compensate:long still runs,
# with output null.
name: long-work
version: 1.0.0
tasks: {work.long: {version: 1.0.0}, work.clean: {version: 1.0.0}}
steps:
  # orbit: allow (`output` is null after an unknown outcome)
  - {id: long, task: work.long, timeout: 30m, heartbeat_timeout: 5s, compensate: {task: work.clean, input: {made: "${steps.long.output.made}"}}}
