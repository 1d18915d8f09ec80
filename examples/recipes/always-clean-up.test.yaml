- name: the copy is dropped before the approval
  input: {release: v7}
  mocks: {databases.clone: {output: {name: db-1}}, releases.verify: {output: {rows: 12}}}
  expect:
    status: completed
    output: {rows: 12}
    includes: [StepClosing trial done, "StepSucceeded compensate:trial.clone", StepSucceeded trial, StepScheduled approve]
    calls: {databases.drop: 1}

- name: the migration fails and the copy is dropped
  input: {release: v7}
  mocks: {databases.clone: {output: {name: db-1}}, releases.migrate: {error: {code: BAD_SQL, retryable: false}}}
  expect: {status: failed, error: BAD_SQL, calls: {databases.drop: 1, releases.approve: 0}}

- name: a cancel drops the copy
  input: {release: v7}
  mocks: {databases.clone: {output: {name: db-1}}, releases.migrate: {never: true}}
  cancel: 30m
  expect: {status: cancelled, calls: {databases.drop: 1}}

- name: a failed drop does not change the result
  input: {release: v7}
  mocks:
    databases.clone: {output: {name: db-1}}
    databases.drop: {error: {code: IN_USE, retryable: false}}
    releases.verify: {output: {rows: 12}}
  expect: {status: completed, output: {rows: 12}, includes: [CompensationFailed trial.clone IN_USE, StepSucceeded trial]}
