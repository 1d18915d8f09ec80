- name: approved on the next day
  input: {cents: 900, approver: eve@example.com}
  mocks: {approval.request: {deferred: true, after: 1d, output: {approved: true}}}
  expect: {status: completed, output: {refunded: true}, calls: {refunds.pay: 1}}

- name: rejected
  input: {cents: 900, approver: eve@example.com}
  mocks: {approval.request: {deferred: true, after: 1h, output: {approved: false}}}
  expect: {status: completed, output: {refunded: false}, calls: {refunds.pay: 0}}

- name: both links expire
  input: {cents: 900, approver: eve@example.com}
  mocks: {approval.request: {deferred: true, never: true}}
  expect: {status: failed, not_before: 6d, calls: {approval.request: 2, refunds.pay: 0}}
