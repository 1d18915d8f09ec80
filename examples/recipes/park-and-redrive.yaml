name: payout
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [merchant, cents]
  properties: {merchant: {type: string}, cents: {type: integer}}
attributes:
  merchant: {type: string, value: "input.merchant"}
tasks:
  ledger.debit: {version: 1.0.0}
  ledger.credit: {version: 1.0.0}
  bank.transfer: {version: 1.0.0}
  bank.recall: {version: 1.0.0}
steps:
  - id: debit
    task: ledger.debit
    input: {merchant: "${input.merchant}", cents: "${input.cents}"}
    compensate: {task: ledger.credit, input: {key: "${idempotency_key}"}}
  - id: transfer
    after: [debit]
    task: bank.transfer
    input: {merchant: "${input.merchant}", cents: "${input.cents}"}
    retry: {max_attempts: 3, initial_delay: 200ms}
    on_failure:
      - {when: "error.code == 'ACCOUNT_CLOSED'", then: fail}
      - {then: suspend}
    compensate: {task: bank.recall, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {transfer: "${steps.transfer.output.id}"}
