name: order
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [order_id, items]
  properties: {order_id: {type: string}, items: {type: array, items: {type: string}}}
tasks:
  payments.charge: {version: 1.0.0}
  payments.refund: {version: 1.0.0}
  stock.reserve: {version: 1.0.0}
  stock.release: {version: 1.0.0}
  parcels.ship: {version: 1.0.0}
  parcels.recall: {version: 1.0.0}
steps:
  - id: charge
    task: payments.charge
    input: {order: "${input.order_id}"}
    compensate: {task: payments.refund, input: {key: "${idempotency_key}"}, on_failure: suspend}
  - id: reserve                                   # independent of charge, so they run in parallel
    for: {each: input.items, as: sku, concurrency: 10}
    task: stock.reserve
    input: {sku: "${sku}"}
    compensate: {task: stock.release, input: {key: "${idempotency_key}"}}
  - id: ship
    after: [charge, reserve]
    task: parcels.ship
    input: {order: "${input.order_id}"}
    retry: {max_attempts: 5}
    timeout: 2m
    compensate: {task: parcels.recall, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {parcel: "${steps.ship.output}"}
