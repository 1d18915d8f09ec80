- name: the fine follows after 15 minutes
  input: {car: abc123, until: "1970-01-01T02:00:00Z"}
  expect: {status: completed, calls: {sms.send: 2}, not_before: 135m, ends_by: 136m}

- name: a time in the past ends the sleep at once
  input: {car: abc123, until: "1969-12-31T23:59:59Z"}
  expect: {status: completed, calls: {sms.send: 2}, not_before: 15m, ends_by: 16m}

- name: an invalid time is refused
  starts: [{id: p, input: {car: abc123, until: tomorrow}, refused: INVALID_INPUT}]
