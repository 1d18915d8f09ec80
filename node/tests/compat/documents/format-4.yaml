# Workflows for the data of cluster format 4.
name: job
version: 1.0.0
tasks: {vendor.call: {version: 1.0.0}}
steps:
  - {id: call, task: vendor.call, input: {tenant: acme}}
result: "${steps.call.output}"
---
name: payment
version: 1.0.0
signals: {paid: {type: object}}
steps:
  - {id: paid, await: {signal: paid, key: "${input.key}"}}
result: "${steps.paid.output.amount}"
---
name: release
version: 1.0.0
signals: {go: {}}
steps:
  - {id: approval, await: {signal: go}}
result: released
---
name: report
version: 1.0.0
steps:
  - {id: due, compute: "formatTime(addMonths(timestamp('2027-01-31T12:00:00Z'), 1), '%F')"}
result: "${steps.due.output}"
---
name: plan
version: 1.0.0
signals: {go: {}}
steps:
  - {id: origin, compute: "execution.id"}
  - {id: approval, after: [origin], await: {signal: go}}
  - {id: again, after: [approval], when: "has(input.again)", continue_as_new: {input: {}}}
result: {origin: "${steps.origin.output}", price: 10}
---
name: plan
version: 1.1.0
on_failure: suspend
signals: {go: {}}
steps:
  - {id: origin, compute: "execution.id"}
  - {id: approval, after: [origin], await: {signal: go}}
result: {origin: "${steps.origin.output}", price: 12}
