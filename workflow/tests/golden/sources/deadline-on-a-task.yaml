name: deadline-on-a-task
version: 1.0.0
cancel_grace: 5s
tasks: {d.charge: {version: 1.0.0}, d.refund: {version: 1.0.0}}
steps:
  - {id: charge, task: d.charge, deadline: 10s, on_failure: continue, compensate: {task: d.refund, input: {out: "${output}", known: "${!unknown}"}}}
  - {id: late, task: d.charge, deadline: 10s, on_deadline: continue}
result: {charge: "${steps.charge.status}", late: "${steps.late.status}"}
