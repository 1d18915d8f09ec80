name: refund
version: 1.0.0
description: Refunds an order.
input:
  type: object
  required: [order]
  properties: {order: {type: string}}
steps:
  - {id: pay, sleep: 10ms}
result: refunded ${input.order}
