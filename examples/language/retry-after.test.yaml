- name: the longer delay counts, even above max_delay
  mocks: {k.call: [{times: 1, error: {code: BUSY, retry_after: 5m}}, {times: 1, error: {code: BUSY, retry_after: 1s}}, {}]}
  expect: {status: completed, not_before: 5m10s, ends_by: 5m11s}
- name: the delay is capped at one hour
  mocks: {k.call: [{times: 1, error: {code: BUSY, retry_after: 2d}}, {}]}
  expect: {status: completed, not_before: 1h, ends_by: 1h1s}
- name: a failure during a pause keeps its delay
  mocks: {k.call: [{times: 1, after: 30s, error: {code: BUSY, retry_after: 5m}}, {}]}
  pause: 10s
  resume: 1m
  expect: {status: completed, not_before: 6m, ends_by: 6m1s}
- name: the delay is in the details and adds no attempt
  mocks: {k.call: [{error: {code: BUSY, retry_after: 1m, details: {quota: 5}}}]}
  expect: {status: completed, calls: {k.call: 3}, output: {error: {quota: 5, $retry_after_ms: 60000}}}
- name: details that are not an object are wrapped
  mocks: {k.call: [{error: {code: BUSY, retryable: false, retry_after: 1m, details: [5]}}]}
  expect: {status: completed, ends_by: 1s, output: {error: {details: [5], $retry_after_ms: 60000}}}
- name: other details request no delay
  mocks: {k.call: [{times: 1, error: {code: BUSY, details: {retry_after_ms: 60000}}}, {}]}
  expect: {status: completed, ends_by: 11s}
