# L5: with a top-level `on_failure: suspend`, an unexpected failure waits for an operator instead of compensating.
name: suspend-by-default
version: 1.0.0
on_failure: suspend
tasks: {stock.reserve: {version: 1.0.0}, stock.release: {version: 1.0.0}, payments.charge: {version: 1.0.0}, payments.refund: {version: 1.0.0}}
steps:
  - {id: reserve, task: stock.reserve, compensate: {task: stock.release}}
  - {id: total, after: [reserve], compute: "input.price * 2"}
  - {id: charge, task: payments.charge, input: {total: "${steps.total.output}"}, on_failure: fail, compensate: {task: payments.refund, input: {charge: "${idempotency_key}"}}}
