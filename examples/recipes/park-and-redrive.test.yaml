- name: an operator retries the suspended transfer
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: [{times: 3, error: {code: BANK_DOWN}}, {output: {id: t-1}}]}
  redrive: [{at: 1d}]
  expect:
    status: completed
    output: {transfer: t-1}
    calls: {bank.transfer: 4, ledger.debit: 1, ledger.credit: 0}
    includes: [StepSuspended transfer BANK_DOWN, WorkflowRedriven retry transfer, StepScheduled transfer attempt=4, StepSucceeded transfer]

- name: an operator resolves the transfer
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {error: {code: BANK_DOWN}}}
  redrive: [{at: 1d, steps: [transfer], action: resolve, output: {id: by-phone}}]
  expect: {status: completed, output: {transfer: by-phone}, calls: {bank.transfer: 3}}

- name: an operator fails the transfer
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {error: {code: BANK_DOWN}}}
  redrive: [{at: 1d, action: fail}]
  expect: {status: failed, error: BANK_DOWN, calls: {ledger.credit: 1}}

- name: a closed account fails without suspending
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {error: {code: ACCOUNT_CLOSED, retryable: false}}}
  expect: {status: failed, error: ACCOUNT_CLOSED, calls: {ledger.credit: 1}, excludes: [StepSuspended transfer]}

- name: a suspended transfer compensates nothing
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {error: {code: BANK_DOWN}}}
  until: 30d
  expect: {status: running, calls: {ledger.credit: 0}}

- name: a cancel during the transfer recalls it before the credit
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {after: 10s, output: {id: t-1}}}
  cancel: 5s
  expect:
    status: cancelled
    includes: [StepSucceeded transfer, "StepSucceeded compensate:transfer", "StepScheduled compensate:debit"]

- name: giving up after timeouts recalls the transfer before the credit
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: {error: {code: TIMEOUT}}}
  redrive: [{at: 1d, action: fail}]
  expect: {status: failed, includes: ["StepSucceeded compensate:transfer", "StepScheduled compensate:debit"]}

- name: a retry after timeouts recalls nothing
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: [{times: 3, error: {code: TIMEOUT}}, {output: {id: t-1}}]}
  redrive: [{at: 1d}]
  expect: {status: completed, calls: {bank.recall: 0, ledger.credit: 0}}

- name: a lost worker may have paid before the account was closed
  input: {merchant: m-1, cents: 5000}
  mocks: {bank.transfer: [{times: 1, lost: 5s}, {error: {code: ACCOUNT_CLOSED, retryable: false}}]}
  expect: {status: failed, includes: ["StepSucceeded compensate:transfer", "StepScheduled compensate:debit"]}

- name: a suspended transfer that was paid out is not credited back by a cancel
  input: {merchant: m-1, cents: 5000}
  mocks:
    bank.transfer: {error: {code: NO_ANSWER, unknown: true}}
    bank.recall: {error: {code: ALREADY_PAID, retryable: false}}
  cancel: 1d
  until: 30d
  expect: {status: running, includes: ["StepSuspended compensate:transfer ALREADY_PAID"], calls: {ledger.credit: 0}}
