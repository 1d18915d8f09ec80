name: subscription
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [price_cents]
  properties: {price_cents: {type: integer}, period: {type: string, default: 30d}}
tasks:
  billing.charge: {version: 1.0.0}
  billing.refund: {version: 1.0.0}
steps:
  - id: charge
    task: billing.charge
    input: {cents: "${input.price_cents * 100}"}
    compensate: {task: billing.refund, input: {charge: "${idempotency_key}"}}
  - {id: wait, after: [charge], sleep: "${input.period}"}
  - {id: renew, after: [wait], continue_as_new: {input: "${input}"}}
