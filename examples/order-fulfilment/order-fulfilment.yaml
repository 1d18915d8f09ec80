# A saga. Stock is reserved for each item, the sum is charged, a parcel is booked, the customer is told. When a step fails
# for good, or somebody cancels, what was done is undone in reverse; what may have been done is undone first.
name: order-fulfilment
version: 1.0.0
stable_keys: true
description: Reserve, charge, ship and confirm, or undo what was done
timeout: 24h
input:
  type: object
  required: [order_id, email, country, items]
  properties:
    order_id: {type: string, minLength: 1}
    email: {type: string, minLength: 3}
    country: {type: string, minLength: 2}
    items:
      type: array
      minItems: 1
      items:
        type: object
        required: [sku, cents]
        additionalProperties: false
        properties:
          sku: {type: string, minLength: 1}
          quantity: {type: integer, minimum: 1, default: 1}
          cents: {type: integer, minimum: 0}
attributes:
  order: {type: string, value: input.order_id}
tasks:
  stock.reserve: {version: 1.0.0, output: {type: object, required: [reservation]}}
  stock.release: {version: 1.0.0}
  payments.charge: {version: 1.0.0, output: {type: object, required: [charge]}}
  payments.refund: {version: 1.0.0}
  shipping.book: {version: 1.0.0, output: {type: object, required: [parcel]}}
  shipping.cancel: {version: 1.0.0}
  mail.confirm: {version: 1.0.0}
queries:
  parcel: steps.ship.output.parcel
steps:
  - id: reserve
    for: {each: input.items, as: item, concurrency: 4}
    task: stock.reserve
    input: {order: "${input.order_id}", sku: "${item.sku}", quantity: "${item.quantity}"}
    timeout: 1m
    compensate:
      task: stock.release
      input: {order: "${input.order_id}", sku: "${item.sku}", reserved_with: "${idempotency_key}"}

  - id: total                                     # beside reserve: nothing orders the two
    compute: input.items.map(i, i.quantity * i.cents).sum()

  - id: charge
    after: [reserve]
    task: payments.charge
    input: {order: "${input.order_id}", cents: "${steps.total.output}"}
    timeout: 1m
    compensate:
      task: payments.refund
      input: {order: "${input.order_id}", cents: "${steps.total.output}", charged_with: "${idempotency_key}"}

  - id: ship
    after: [charge]
    task: shipping.book
    input: {order: "${input.order_id}", country: "${input.country}", parts: "${steps.reserve.output}"}
    retry: {max_attempts: 4, initial_delay: 2s, non_retryable: [DESTINATION_REFUSED]}
    timeout: 1m
    compensate:
      task: shipping.cancel
      input: {order: "${input.order_id}", booked_with: "${idempotency_key}"}
      on_failure: suspend                         # no refund while the parcel may be on its way

  - id: confirm
    task: mail.confirm
    input: {to: "${input.email}", order: "${input.order_id}", parcel: "${steps.ship.output.parcel}"}
    timeout: 1m
    on_failure: continue                          # nobody takes a parcel back because a mail did not go out
result:
  parcel: "${steps.ship.output.parcel}"
  cents: "${steps.total.output}"
  confirmed: "${steps.confirm.status == 'succeeded'}"
