name: pay
version: 1.0.0
stable_keys: true
tasks:
  bank.charge: {version: 1.0.0}
  bank.refund: {version: 1.0.0}
steps:
  - id: charge
    task: bank.charge
    input: {customer: "${input.customer}", cents: "${input.cents}"}
    retry: {max_attempts: 3, initial_delay: 100ms}
    compensate: {task: bank.refund, input: {charge: "${idempotency_key}"}}
