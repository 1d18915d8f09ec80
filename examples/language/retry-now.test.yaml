- name: the retry fires at once
  mocks: {k.call: [{when: "unit == 'a' && attempt == 1", error: {code: DOWN}}, {}]}
  redrive: [{at: 1m, steps: [a]}]
  expect: {status: completed, ends_by: 5m, includes: [TimerFired a, StepScheduled a attempt=2], excludes: [WorkflowRedriven]}
- name: suspended units come first, then the others as named
  mocks: {k.call: [{when: "attempt == 1", error: {code: DOWN}}, {}]}
  redrive: [{at: 1m, steps: [b, c, a]}]
  expect: {status: completed, ends_by: 5m, includes: [WorkflowRedriven retry c, TimerFired b, TimerFired a, StepScheduled a attempt=2]}
- name: a unit that is named twice fires once
  mocks: {k.call: [{when: "unit == 'a' && attempt == 1", error: {code: DOWN}}, {}]}
  redrive: [{at: 1m, steps: [a, a]}]
  expect: {status: completed, ends_by: 5m, count: {TimerFired a: 1}}
- name: the retry budget and the later delays stay
  mocks: {k.call: [{when: "unit == 'a'", error: {code: DOWN}}, {}]}
  redrive: [{at: 1m, steps: [a]}]
  expect: {status: failed, count: {StepScheduled a: 3}, not_before: 2h1m, ends_by: 2h2m}
- name: only a named retry ends a back-off
  mocks: {k.call: [{when: "unit == 'a' && attempt == 1", error: {code: DOWN}}, {}]}
  redrive:
    - {at: 1m, refused: NOT_REDRIVABLE}
    - {at: 1m, steps: [a], action: resolve, refused: NOT_REDRIVABLE}
    - {at: 1m, steps: [a], action: fail, refused: NOT_REDRIVABLE}
    - {at: 1m, steps: [a, nap], refused: NOT_REDRIVABLE}
  expect: {status: completed, not_before: 1h}
- name: a paused run refuses it
  mocks: {k.call: [{when: "unit == 'a' && attempt == 1", error: {code: DOWN}}, {}]}
  pause: 30s
  resume: 2m
  redrive: [{at: 1m, steps: [a], refused: NOT_REDRIVABLE}]
  expect: {status: completed, not_before: 1h}
