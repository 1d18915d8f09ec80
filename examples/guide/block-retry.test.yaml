- name: the second attempt succeeds
  harmless: [devices.flash, devices.probe]
  input: {device: d-1}
  mocks: {devices.probe: [{times: 1, error: {code: NO_ANSWER}}, {output: {firmware: 7}}]}
  expect:
    status: completed
    output: {firmware: 7}
    calls: {devices.lock: 2, devices.unlock: 2, devices.flash: 2}
    includes: [StepFailed update~1.probe NO_ANSWER, "StepSucceeded compensate:update~1.lock", RetryScheduled update next=2,
      StepOpened update attempt=2, StepSucceeded update~2.probe, "StepSucceeded compensate:update~2.lock", StepSucceeded update]
    not_before: 9m

- name: a wrong model is not retried
  input: {device: d-1}
  mocks: {devices.flash: {error: {code: WRONG_MODEL}}}
  expect: {status: failed, error: WRONG_MODEL, calls: {devices.flash: 1, devices.unlock: 1}}
