- name: the fourth attempt succeeds
  mocks: {warehouse.export: [{times: 3, error: {code: BUSY}}, {output: done}]}
  expect:
    status: completed
    output: done
    includes: [RetryScheduled export next=2, RetryScheduled export next=3, RetryScheduled export next=4, StepSucceeded export]
    not_before: 100s                   # 10 s + 30 s + 60 s; max_delay caps the third delay
    ends_by: 101s

- name: a listed code is not retried
  mocks: {warehouse.export: {error: {code: NO_SUCH_TABLE}}}
  expect: {status: failed, error: NO_SUCH_TABLE, calls: {warehouse.export: 1}}

- name: a worker can forbid retries
  mocks: {warehouse.export: {error: {code: DISK_GONE, retryable: false}}}
  expect: {status: failed, error: DISK_GONE, calls: {warehouse.export: 1}}

- name: a silent worker is noticed after a minute
  mocks: {warehouse.export: [{times: 1, silent: true}, {output: done}]}
  expect: {status: completed, includes: [StepAttemptFailed export HEARTBEAT_TIMEOUT unknown], ends_by: 71s}

- name: no worker takes the task
  mocks: {warehouse.export: {pickup: 1d}}
  expect: {status: failed, error: QUEUE_TIMEOUT, not_before: 75m}

- name: a lost worker costs no attempt
  mocks: {warehouse.export: [{times: 1, lost: 30s}, {output: done}]}
  expect: {status: completed, includes: [StepAttemptUncertain export worker_lost, StepScheduled export attempt=1 redelivery, StepSucceeded export], excludes: [RetryScheduled]}
