name: transfer
version: 1.0.0
stable_keys: true
tasks:
  wallet.debit: {version: 1.0.0}
  wallet.credit: {version: 1.0.0}
  wallet.reverse: {version: 1.0.0}
steps:
  - id: debit
    task: wallet.debit
    input: {wallet: "${input.source}", cents: "${input.cents}"}
    retry: {max_attempts: 5, initial_delay: 100ms}
    compensate: &reverse
      task: wallet.reverse
      input: {idempotency_key: "${idempotency_key}", unknown: "${unknown}"}
      on_failure: suspend
  - id: credit
    after: [debit]
    task: wallet.credit
    input: {wallet: "${input.target}", cents: "${input.cents}"}
    retry: {max_attempts: 5, initial_delay: 100ms}
    compensate: *reverse
