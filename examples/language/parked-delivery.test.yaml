- name: given up by cancel
  harmless: [hooks.deliver]  # A notification may stay.
  mocks: {hooks.prepare: {output: {id: h1}}, hooks.deliver: {error: {code: HTTP_503}}}
  cancel: 24h
  expect: {status: cancelled, includes: [StepSuspended deliver, StepCancelled deliver, "StepSucceeded compensate:prepare", WorkflowCancelled], calls: {hooks.forget: 1}}
- name: gone is fine
  mocks: {hooks.prepare: {output: {id: h1}}, hooks.deliver: {error: {code: GONE, retryable: false}}}
  expect: {status: completed, output: {delivered: false}}
- name: redriven
  mocks: {hooks.prepare: {output: {id: h1}}, hooks.deliver: [{when: "attempt < 4", error: {code: HTTP_503}}, {output: {}}]}
  redrive: [{at: 24h, steps: [deliver]}]
  expect: {status: completed, output: {delivered: true}, includes: [StepSuspended deliver HTTP_503, WorkflowRedriven, StepScheduled deliver attempt=4, StepSucceeded deliver], calls: {hooks.forget: 0}}
