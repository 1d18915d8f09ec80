name: card-payment
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [order, cents]
  properties: {order: {type: string}, cents: {type: integer, minimum: 1}}
tasks:
  payments.main: {version: 1.0.0}
  payments.spare: {version: 1.0.0}
  payments.void: {version: 1.0.0}
steps:
  - id: main
    task: payments.main
    input: {order: "${input.order}", cents: "${input.cents}"}
    timeout: 30s
    retry: {max_attempts: 2, initial_delay: 2s, non_retryable: [CARD_REFUSED]}
    on_failure:
      - {when: "error.code == 'CARD_REFUSED'", then: fail}
      - {then: continue}
    compensate: {task: payments.void, input: {provider: main, key: "${idempotency_key}"}, on_failure: suspend}
  - id: spare
    when: "steps.main.status == 'failed'"
    task: payments.spare
    input: {order: "${input.order}", cents: "${input.cents}"}
    compensate: {task: payments.void, input: {provider: spare, key: "${idempotency_key}"}, on_failure: suspend}
result: "${coalesce(steps.main.output, steps.spare.output)}"
