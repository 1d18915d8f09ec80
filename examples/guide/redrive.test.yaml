- name: a redrive retries the payment
  input: {month: "2026-05"}
  mocks: {bank.pay: [{times: 2, error: {code: BANK_DOWN}}, {output: paid}]}
  redrive: [{at: 8h}]
  expect:
    status: completed
    output: paid
    calls: {hours.collect: 1, payroll.compute: 1, bank.pay: 3}
    includes: [WorkflowFailed BANK_DOWN, WorkflowRedriven retry pay, StepScheduled pay attempt=3, WorkflowCompleted]

- name: a redrive resolves the payment
  input: {month: "2026-05"}
  mocks: {bank.pay: {error: {code: BANK_DOWN}}}
  redrive: [{at: 8h, steps: [pay], action: resolve, output: by hand}]
  expect: {status: completed, output: by hand, calls: {bank.pay: 2}}

- name: a completed execution cannot be redriven
  input: {month: "2026-05"}
  redrive: [{at: 8h, refused: NOT_REDRIVABLE}]
  expect: {status: completed}
