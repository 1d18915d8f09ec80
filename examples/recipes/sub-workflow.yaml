name: order
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [order, deliveries]
  properties: {order: {type: string}, deliveries: {type: array, items: {type: object}}}
tasks:
  payments.charge: {version: 1.0.0}
  payments.refund: {version: 1.0.0}
workflows:
  delivery: {version: 1.0.0}
  take-back: {version: 1.0.0}
steps:
  - id: charge
    task: payments.charge
    input: {order: "${input.order}"}
    compensate: {task: payments.refund, input: {key: "${idempotency_key}"}}
  - id: deliver
    after: [charge]
    for: {each: input.deliveries, as: delivery, concurrency: 10}
    workflow: {name: delivery}
    input: {order: "${input.order}", warehouse: "${delivery.warehouse}", items: "${delivery.items}"}
    compensate:
      workflow: {name: take-back}
      input:
        order: "${input.order}"
        warehouse: "${delivery.warehouse}"
        tracking: "${output.tracking}"
        key: "${idempotency_key}"
      on_failure: suspend
result: {tracking: "${steps.deliver.output.map(d, d.tracking)}"}
---
name: delivery
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [order, warehouse, items]
  properties: {order: {type: string}, warehouse: {type: string}, items: {type: array}}
tasks:
  warehouse.reserve: {version: 1.0.0}
  warehouse.release: {version: 1.0.0}
  carrier.book: {version: 1.0.0}
  carrier.cancel: {version: 1.0.0}
steps:
  - id: reserve
    task: warehouse.reserve
    input: {order: "${input.order}", warehouse: "${input.warehouse}", items: "${input.items}"}
    compensate: {task: warehouse.release, input: {order: "${input.order}", warehouse: "${input.warehouse}"}}
  - id: book
    after: [reserve]
    task: carrier.book
    input: {warehouse: "${input.warehouse}"}
    compensate: {task: carrier.cancel, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {tracking: "${steps.book.output.tracking}"}
---
name: take-back
version: 1.0.0
input: {type: object}
tasks:
  carrier.recall: {version: 1.0.0}
  warehouse.release: {version: 1.0.0}
steps:
  - {id: recall, task: carrier.recall, input: {tracking: "${input.tracking}"}}
  - id: release
    after: [recall]
    task: warehouse.release
    input: {order: "${input.order}", warehouse: "${input.warehouse}"}
