- name: the rental succeeds
  input: {car: abc123, cents: 9900}
  mocks: {payments.hold: {output: {hold: h-1}}}
  expect: {status: completed, output: {hold: h-1}, calls: {cars.release: 0, payments.free: 0}}

- name: the keys are lost
  input: {car: abc123, cents: 9900}
  mocks: {payments.hold: {output: {hold: h-1}}, keys.hand_out: {error: {code: KEYS_LOST, retryable: false}}}
  expect:
    status: failed
    error: KEYS_LOST
    includes: [CompensationStarted (workflow) hold reserve, "StepSucceeded compensate:hold", "StepSucceeded compensate:reserve",
      WorkflowFailed KEYS_LOST compensation=completed]

- name: the deposit times out
  input: {car: abc123, cents: 9900}
  mocks: {payments.hold: {never: true}}
  expect:
    status: failed
    error: TIMEOUT
    includes: [StepAttemptFailed hold TIMEOUT unknown, CompensationStarted (workflow) hold reserve, "StepSucceeded compensate:hold"]

- name: a refused card needs no compensation
  input: {car: abc123, cents: 9900}
  mocks: {payments.hold: {error: {code: CARD_REFUSED, retryable: false}}}
  expect: {status: failed, error: CARD_REFUSED, calls: {payments.free: 0, cars.release: 1}}

- name: a failed compensation waits for an operator
  input: {car: abc123, cents: 9900}
  mocks:
    payments.hold: {output: {hold: h-1}}
    keys.hand_out: {error: {code: KEYS_LOST, retryable: false}}
    payments.free: {error: {code: NO_SUCH_HOLD, retryable: false}}
  redrive: [{at: 1h, steps: ["compensate:hold"], action: resolve}]
  expect: {status: failed, includes: ["StepSuspended compensate:hold NO_SUCH_HOLD", "StepSucceeded compensate:reserve", WorkflowFailed], not_before: 1h}

- name: after a cancel during the handover, the deposit stays until the keys are back
  input: {car: abc123, cents: 9900}
  mocks:
    payments.hold: {output: {hold: h-1}}
    keys.hand_out: {after: 10s}
    keys.take_back: {error: {code: DRIVEN_OFF, retryable: false}}
  cancel: 5s
  redrive: [{at: 1d, steps: ["compensate:keys"], action: resolve}]
  expect:
    status: cancelled
    includes: ["StepSuspended compensate:keys DRIVEN_OFF", "WorkflowRedriven resolve compensate:keys", "StepScheduled compensate:hold"]
