# A load that gives every panel data: a fan-out, a timer, a child, retries, a compensation and a backlog.
name: order
version: 1.0.0
input: {type: object, required: [fail], properties: {fail: {type: boolean}}}
tasks:
  work: {version: 1.0.0}
workflows:
  invoice: {version: 1.0.0}
steps:
  - {id: charge, task: work, compensate: {task: work}}
  - {id: reserve, for: {each: "[1, 2]", as: item}, task: work}
  - {id: bill, workflow: {name: invoice}}
  - id: ship
    after: [charge, reserve, bill]
    task: work
    input: {fail: "${input.fail}"}
    retry: {max_attempts: 2, initial_delay: 10ms}
---
name: invoice
version: 1.0.0
steps:
  - {id: wait, sleep: 10ms}
---
name: declined
version: 1.0.0
expected_failures: [CARD_DECLINED]
steps:
  - {id: refuse, fail: {code: CARD_DECLINED, message: The card was declined}}
---
name: stuck
version: 1.0.0
tasks:
  work: {version: 1.0.0}
  unserved: {version: 1.0.0}
  held: {version: 1.0.0}
steps:
  - {id: queued, task: unserved}
  - {id: limited, task: held}
  - {id: suspended, task: work, input: {fail: true}, retry: {max_attempts: 1}, on_failure: suspend}
