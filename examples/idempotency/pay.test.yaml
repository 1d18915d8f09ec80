- name: a lost answer is retried, and nothing is refunded
  input: {customer: ann, cents: 500}
  mocks:
    bank.charge:
      - {times: 1, error: {code: CONNECTION_LOST, unknown: true}}
      - {output: null}
  expect: {status: completed, calls: {bank.charge: 2, bank.refund: 0}}

- name: a charge that is never confirmed is refunded
  input: {customer: ann, cents: 500}
  mocks:
    bank.charge: {error: {code: CONNECTION_LOST, unknown: true}}
  expect: {status: failed, error: CONNECTION_LOST, calls: {bank.charge: 3, bank.refund: 1}}
