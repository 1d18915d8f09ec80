- name: a bad expression waits
  redrive: [{at: 1h, steps: [total], action: resolve, output: 10}]
  expect: {status: completed, includes: [StepSuspended total EXPRESSION_ERROR], calls: {stock.release: 0}}
- name: a step can opt out
  input: {price: 5}
  mocks: {payments.charge: {error: {code: DECLINED, retryable: false}}}
  expect: {status: failed, error: DECLINED, calls: {stock.release: 1}}
