- name: the fair does not open
  mocks: {stands.rent: {output: {stand: b12}}}
  expect:
    status: failed
    error: AWAIT_TIMEOUT
    includes: [CompensationStarted (workflow) press stand, "StepSucceeded compensate:press", "StepSucceeded compensate:stand"]
    calls: {stands.clear: 1, mail.send: 1}

- name: building fails and the rented stand is cleared
  mocks: {stands.rent: {output: {stand: b12}}, stands.build: {error: {code: NO_WOOD}}}
  expect: {status: failed, error: NO_WOOD, calls: {stands.clear: 1, mail.send: 0}, includes: ["StepSucceeded compensate:stand"]}

- name: renting fails and nothing is cleared
  mocks: {stands.rent: {error: {code: SOLD_OUT, retryable: false}}}
  expect: {status: failed, error: SOLD_OUT, calls: {stands.clear: 0}}
