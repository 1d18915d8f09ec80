- name: two position updates
  input: {parcel: p-1}
  mocks: {carrier.deliver: {after: 1d}}
  signals: [{at: 1h, name: position, payload: {city: Lund}}, {at: 9h, name: position, payload: {city: Oslo}}]
  expect:
    status: completed
    inputs: {mail.send: [{text: p-1 is in Lund}, {text: p-1 is in Oslo}], metrics.count: [{end: good}]}

- name: the parcel is lost
  input: {parcel: p-1}
  mocks: {carrier.deliver: {error: {code: LOST}}}
  expect:
    status: failed
    error: LOST
    includes: ["HandlerStarted on:failure", "StepSucceeded on:failure.sorry", "HandlerFinished on:failure", "HandlerStarted on:exit", "HandlerFinished on:exit", WorkflowFailed]
    inputs: {mail.send: [{text: "p-1 is lost: LOST"}], metrics.count: [{end: failed}]}

- name: the shipment is cancelled
  input: {parcel: p-1}
  mocks: {carrier.deliver: {never: true}}
  cancel: 1h
  expect: {status: cancelled, inputs: {mail.send: [{text: p-1 comes back}], metrics.count: [{end: cancelled}]}}

- name: the shipment times out
  input: {parcel: p-1}
  mocks: {carrier.deliver: {never: true}}
  expect: {status: timed_out, inputs: {mail.send: [{text: p-1 is late}], metrics.count: [{end: timeout}]}, not_before: 3d}

- name: a failed handler does not change the outcome
  input: {parcel: p-1}
  mocks: {carrier.deliver: {error: {code: LOST}}, mail.send: {error: {code: SMTP_DOWN, retryable: false}}}
  expect: {status: failed, error: LOST, includes: ["HandlerFinished on:failure SMTP_DOWN", "HandlerStarted on:exit"]}
