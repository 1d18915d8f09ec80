name: payment
version: 1.0.0
input:
  type: object
  required: [cents]
  properties: {cents: {type: integer, minimum: 1}}
tasks:
  vendor.submit: {version: 1.0.0}
  orders.ship: {version: 1.0.0}
signals:
  settled: {type: object, required: [paid], properties: {paid: {type: boolean}}}
queries:
  payment_id: steps.submit.output.payment_id
steps:
  - {id: submit, task: vendor.submit, input: {cents: "${input.cents}"}}
  - id: settled
    await: {signal: settled, key: "${steps.submit.output.payment_id}", timeout: 3d}
  - {id: declined, when: "!steps.settled.output.paid", fail: {code: DECLINED, message: the vendor declined the payment}}
  - {id: ship, after: [declined], task: orders.ship, input: {order: "${execution.id}"}}
result: {payment_id: "${steps.submit.output.payment_id}"}
