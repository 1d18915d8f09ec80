# Workflows for the data of cluster format 6. A task that stays queued has a name of its own.
name: f6-order
version: 1.0.0
cancel_grace: 1ms
tasks: {f6.charge: {version: 1.0.0}, f6.refund: {version: 1.0.0}, f6.ship: {version: 1.0.0}}
steps:
  - {id: charge, task: f6.charge, compensate: {task: f6.refund}}
  - {id: ship, after: [charge], task: f6.ship}
---
name: f6-sample
version: 1.0.0
tasks: {f6.charge: {version: 1.0.0}, f6.ship: {version: 1.0.0}}
steps:
  - {id: charge, task: f6.charge, on_failure: continue}
  - {id: ship, after: [charge], task: f6.ship}
---
name: f6-bundle
version: 1.0.0
signals: {go: {}}
tasks: {f6.refund: {version: 1.0.0}}
workflows: {f6-sample: {version: 1.0.0}}
steps:
  - {id: sample, workflow: {name: f6-sample}, compensate: {task: f6.refund}}
  - {id: approval, after: [sample], await: {signal: go}}
---
name: f6-account
version: 1.0.0
signals: {go: {}, top_up: {}}
tasks: {f6.credit: {version: 1.0.0}}
steps:
  - {id: end, await: {signal: go}}
handlers:
  event:
    top_up:
      - {id: credit, task: f6.credit, input: "${event.cents}"}
---
name: f6-brief
version: 1.0.0
retention: 1s
retain_open_items: true
tasks: {f6.charge: {version: 1.0.0}}
steps:
  - {id: charge, task: f6.charge, on_failure: continue}
---
name: f6-stable
version: 1.0.0
stable_keys: true
signals: {go: {}}
tasks: {f6.charge: {version: 1.0.0}, f6.refund: {version: 1.0.0}, f6.ship: {version: 1.0.0}}
steps:
  - {id: approval, await: {signal: go}}
  - {id: charge, after: [approval], task: f6.charge, compensate: {task: f6.refund}}
  - {id: ship, after: [charge], task: f6.ship}
---
name: f6-payment
version: 1.0.0
expected_failures: [DECLINED]
input:
  $id: https://shop.example/payment.json
  properties: {total: {$ref: money.json}}
  $defs:
    money: {$id: https://shop.example/money.json, properties: {cents: {type: integer}, unit: {default: EUR}}}
tasks: {f6.pay: {version: 1.0.0}}
steps:
  - {id: pay, task: f6.pay, input: "${input.total}"}
---
name: f6-review
version: 1.0.0
attributes:
  stage: {type: string, mutable: true, value: '"new"'}
  assignee: {type: string, mutable: true}
tasks: {f6.review: {version: 1.0.0}}
steps:
  - {id: assign, set_attributes: {stage: review, assignee: ana}}
  - {id: review, after: [assign], task: f6.review, on_failure: suspend}
---
name: f6-review
version: 1.1.0
attributes:
  stage: {type: string, mutable: true, value: '"new"'}
  assignee: {type: string, mutable: true}
tasks: {f6.review: {version: 1.0.0}}
steps:
  - {id: assign, set_attributes: {stage: review, assignee: ana}}
  - {id: review, after: [assign], task: f6.review, on_failure: suspend}
  - {id: done, after: [review], set_attributes: {stage: done, assignee: null}}
---
name: f6-packing
version: 1.0.0
timeout: 36500d
tasks: {f6.pack: {version: 1.0.0}}
steps:
  - {id: pack, for: {each: input.items, concurrency: 1}, task: f6.pack, input: "${item}"}
result: "${steps.pack.output}"
---
name: f6-leg
version: 1.0.0
signals: {go: {}}
steps:
  - {id: depart, await: {signal: go}}
---
name: f6-trip
version: 1.0.0
workflows: {f6-leg: {version: 1.0.0}}
steps:
  - {id: held, workflow: {name: f6-leg}, deadline: 10s}
  - {id: idle, workflow: {name: f6-leg}, deadline: 10s}
---
name: f6-trip
version: 1.1.0
workflows: {f6-leg: {version: 1.0.0}}
steps:
  - {id: held, workflow: {name: f6-leg}}
  - {id: idle, workflow: {name: f6-leg}}
---
name: f6-poll
version: 1.0.0
attributes: {phase: {type: string, mutable: true}}
signals: {go: {}}
tasks: {f6.count: {version: 1.0.0}}
functions: {poll: {version: 1.0.0, uses: {signals: [go], tasks: [f6.count]}}}
steps:
  - {id: main, function: poll}
result: "${steps.main.output}"
---
name: f6-auction
version: 1.0.0
signals: {go: {}}
functions: {auction: {version: 1.0.0, uses: {signals: [go]}}}
steps:
  - {id: main, function: auction}
result: "${steps.main.output}"
---
name: f6-tender
version: 1.0.0
signals: {go: {}}
functions: {tender: {version: 1.0.0, uses: {signals: [go]}}}
steps:
  - {id: main, function: tender}
result: "${steps.main.output}"
---
name: f6-ticket
version: 1.0.0
attributes: {queue: {type: string, value: input.queue}}
signals: {go: {}}
steps:
  - {id: approval, when: "has(input.waits)", await: {signal: go}}
---
name: f6-debt
version: 1.0.0
attributes: {queue: {type: string, value: '"red"'}}
tasks: {f6.collect: {version: 1.0.0}}
steps:
  - {id: collect, task: f6.collect}
