- name: only the exact key matches
  mocks: {submit: {output: {check_id: c/1}}}
  signals:
    - {at: 1m, name: verdict, key: C/1, payload: other}
    - {at: 2m, name: verdict, key: c/1, payload: clear}
  expect: {status: completed, output: clear, count: {SignalReceived: 1}}

- name: an early signal is kept until its ttl ends
  mocks: {submit: {after: 1h, output: {check_id: c1}}}
  signals:
    - {at: 1m, name: verdict, key: c1, payload: expired, ttl: 10m}
    - {at: 2m, name: verdict, key: c1, payload: first}
    - {at: 3m, name: verdict, key: c1, payload: second}
  expect:
    status: completed
    output: first
    includes: [StepOpened verdict, SignalReceived verdict, SignalConsumed verdict]

- name: the older of two waits gets the signal
  starts: [{id: slow}, {id: fast}]
  mocks:
    submit:
      - {times: 1, after: 1m, output: {check_id: 7}}
      - {output: {check_id: 7}}
  signals:
    - {at: 1h, name: verdict, key: "7", payload: first}
    - {at: 2h, name: verdict, key: 7, payload: second}
  expect: {of: slow, status: completed, output: second, count: {SignalConsumed: 2}}

- name: a wait that timed out leaves the signal to the next
  starts: [{id: x}, {id: next, at: 5d}]
  mocks: {submit: {output: {check_id: c1}}}
  signals: [{at: 4d, name: verdict, key: c1, payload: late}]
  expect: {of: next, status: completed, output: late, includes: [WorkflowFailed AWAIT_TIMEOUT]}

- name: a repeated signal is delivered once
  starts: [{id: x}, {id: other, at: 1s}]
  mocks: {submit: {output: {check_id: c1}}}
  signals:
    - {at: 1m, name: verdict, key: c1, payload: clear, dedup_id: d, answer: {duplicate: false}}
    - {at: 2m, name: verdict, key: c1, payload: clear, dedup_id: d, answer: {duplicate: true}}
    - {at: 3m, name: verdict, key: c1, payload: fraud, dedup_id: d, refused: DEDUP_CONFLICT}
    - {at: 4m, name: verdict, key: c2, payload: fraud, dedup_id: d, answer: {duplicate: false}}
  expect: {of: other, status: failed, error: AWAIT_TIMEOUT}

- name: a paused execution consumes one signal
  mocks: {submit: {output: {check_id: c1}}}
  pause: 1m
  resume: 1h
  signals:
    - {at: 2m, name: verdict, key: c1, payload: first}
    - {at: 3m, name: verdict, key: c1, payload: second}
  expect:
    status: completed
    output: first
    includes: [SignalConsumed verdict, WorkflowResumed, StepSucceeded verdict]
    count: {SignalReceived: 1}

- name: a child waits under its own workflow name
  workflow: applicant
  mocks: {submit: {output: {check_id: c1}}}
  signals: [{at: 1m, name: verdict, workflow: verdict-by-key, key: c1, payload: clear}]
  expect: {status: completed, output: clear}

- name: a missing key fails the step
  expect: {status: failed, error: EXPRESSION_ERROR, excludes: [StepOpened verdict]}

- name: a deferred task outlives its worker
  mocks: {submit: {deferred: true, silent: true, lost: 1m, after: 2h, output: {check_id: c1}}}
  signals: [{at: 3h, name: verdict, key: c1}]
  expect: {status: completed, calls: {submit: 1}, excludes: [StepAttemptUncertain, StepAttemptFailed]}

- name: a deferred task still times out
  mocks: {submit: {deferred: true, silent: true, never: true}}
  expect: {status: failed, error: TIMEOUT, not_before: 1d}
