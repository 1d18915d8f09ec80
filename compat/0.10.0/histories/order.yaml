# A saga: each item is reserved, the sum is charged; both can be undone.
name: order
version: 1.0.0
input:
  type: object
  required: [items]
  properties:
    items: {type: array, items: {type: string}}
    order: {type: string, default: none}
attributes: {order: {type: string, value: input.order}}
tasks:
  reserve: {version: 1.0.0}
  release: {version: 1.0.0}
  charge: {version: 1.0.0, output: {type: object, required: [receipt]}}
  refund: {version: 1.0.0}
steps:
  - id: reserve
    for: {each: input.items, as: item, concurrency: 2}
    task: reserve
    input: {item: "${item}"}
    compensate: {task: release, input: {item: "${item}", key: "${idempotency_key}"}}
  - id: charge
    after: [reserve]
    task: charge
    input: {for: "${steps.reserve.output}"}
    timeout: 1h
    retry: {max_attempts: 3, initial_delay: 20s, non_retryable: [CARD_REFUSED]}
    compensate: {task: refund, input: {unknown: "${unknown}"}}
  - id: count
    after: [charge]
    compute: "input.items.size()"
result: {items: "${steps.count.output}", receipt: "${steps.charge.output.receipt}"}
