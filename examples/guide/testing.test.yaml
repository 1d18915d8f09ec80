- name: a cup of coffee                             # a typical case
  input: {cup: blue}
  mocks: {water.boil: {after: 3m, output: {celsius: 96}}}
  signals: [{at: 10m, name: drunk}]
  expect: {status: completed, output: {cup: blue, celsius: 96}}

- name: a sequence of mock outcomes
  input: {cup: blue}
  mocks:
    water.boil:
      - {times: 1, error: {code: NO_POWER, message: the plug is out}}     # the first call
      - {when: "attempt == 2", error: {code: NO_WATER}}                   # calls that match a condition
      - {output: {celsius: "${90 + attempt}"}}                            # all other calls
  signals: [{at: 10m, name: drunk}]
  expect:
    status: completed
    output: {cup: blue, celsius: 93}
    calls: {water.boil: 3, cup.serve: 1}
    inputs: {cup.serve: [{cup: blue, celsius: 93}]}
    includes: [StepAttemptFailed boil NO_POWER, RetryScheduled boil next=2, StepSucceeded boil, StepScheduled serve]
    excludes: [StepCancelled]
    count: {StepAttemptFailed boil: 2}
    not_before: 30s

- name: query results at given times
  input: {cup: blue}
  mocks: {water.boil: {after: 3m, output: {celsius: 96}}}
  queries: [{at: 1m, name: temperature, value: null}, {at: 4m, name: temperature, value: 96}]
  until: 5m
  expect: {status: running}

- name: nobody drinks it
  input: {cup: blue}
  expect: {status: failed, error: AWAIT_TIMEOUT, ends_by: 31m}

- name: invalid requests are rejected
  starts: [{id: c1, input: {}, refused: INVALID_INPUT}, {id: c2, input: {cup: blue}}]
  signals: [{at: 1m, name: drunk, to: c2}, {at: 2m, name: drunk, to: c2, refused: EXECUTION_FINISHED}]
  expect: {of: c2, status: completed}
