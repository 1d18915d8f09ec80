# L5 × L6: a plain task closed by its own deadline takes no result any more; what may have happened is undone, with
# its idempotency key.
name: deadline-on-a-task
version: 1.0.0
cancel_grace: 5s
tasks: {d.charge: {version: 1.0.0}, d.refund: {version: 1.0.0}, d.lookup: {version: 1.0.0}}
steps:
  # orbit: allow (`output` is null after an unknown outcome)
  - {id: charge, task: d.charge, deadline: 10s, on_failure: continue, compensate: {task: d.refund, input: {out: "${output}", known: "${!unknown}"}}}
  - {id: late, task: d.lookup, deadline: 10s, on_deadline: continue}
result: {charge: "${steps.charge.status}", late: "${steps.late.status}"}
