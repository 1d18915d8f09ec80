- name: the main provider succeeds
  input: {order: o-1, cents: 4500}
  mocks: {payments.main: {output: {id: m-7}}}
  invariants:
    the customer pays at most once: >-
      !finished || (effects['payments.main'] + effects['payments.spare']).filter(p, !p.undone).size() <= 1
  expect: {status: completed, output: {id: m-7}, calls: {payments.spare: 0}, includes: [StepSkipped spare]}

- name: the main provider is down
  input: {order: o-1, cents: 4500}
  mocks: {payments.main: {error: {code: UNAVAILABLE}}, payments.spare: {output: {id: s-1}}}
  expect: {status: completed, output: {id: s-1}, calls: {payments.main: 2, payments.void: 0}}

- name: the main provider times out
  input: {order: o-1, cents: 4500}
  mocks: {payments.main: {never: true}, payments.spare: {output: {id: s-1}}}
  expect:
    status: completed
    output: {id: s-1}
    includes: [StepAttemptFailed main TIMEOUT, "StepSucceeded compensate:main", StepFailed main TIMEOUT handled=true, StepScheduled spare]

- name: a refused card does not fall back
  input: {order: o-1, cents: 4500}
  mocks: {payments.main: {error: {code: CARD_REFUSED}}}
  expect: {status: failed, error: CARD_REFUSED, calls: {payments.main: 1, payments.spare: 0}}

- name: the spare provider waits while a possible charge cannot be voided
  input: {order: o-1, cents: 4500}
  mocks: {payments.main: {never: true}, payments.void: {error: {code: UNAVAILABLE}}}
  redrive: [{at: 1d, steps: ["compensate:main"], action: resolve}]
  expect:
    status: completed
    includes: ["StepSuspended compensate:main UNAVAILABLE", "WorkflowRedriven resolve compensate:main", StepScheduled spare]
