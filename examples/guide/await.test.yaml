- name: the guest pays and arrives
  input: {booking: b-1}
  signals:
    - {at: 1h, name: paid, payload: {booking: b-7, cents: 1}}
    - {at: 2h, name: paid, payload: {booking: b-1, cents: 9900}}
    - {at: 30h, name: arrived}
  queries: [{at: 1h, name: waits_for, value: payment}, {at: 3h, name: waits_for, value: arrival}, {at: 3h, name: paid, value: 9900}]
  expect:
    status: completed
    output: {paid: 9900, came: true}
    includes: [StepOpened paid, SignalReceived paid, SignalReceived paid, SignalConsumed paid, StepSucceeded paid, StepOpened arrived]

- name: an early signal is buffered
  input: {booking: b-1}
  signals: [{at: 1h, name: arrived}, {at: 2h, name: paid, payload: {booking: b-1, cents: 9900}}]
  expect: {status: completed, output: {paid: 9900, came: true}, ends_by: 3h}

- name: the guest does not pay
  input: {booking: b-1}
  expect: {status: failed, error: AWAIT_TIMEOUT, not_before: 1d}

- name: the guest pays but does not arrive
  input: {booking: b-1}
  signals: [{at: 2h, name: paid, payload: {booking: b-1, cents: 9900}}]
  expect: {status: completed, output: {paid: 9900, came: false}, calls: {rooms.open: 0, rooms.offer: 1}, not_before: 74h}

- name: the same payment, reported twice, counts once
  input: {booking: b-1}
  signals:
    - {at: 1h, name: paid, payload: {booking: b-1, cents: 9900}, dedup_id: bank-4711}
    - {at: 2h, name: paid, payload: {booking: b-1, cents: 9900}, dedup_id: bank-4711}
    - {at: 3h, name: arrived}
    - {at: 4h, name: arrived, refused: EXECUTION_FINISHED}
  expect: {status: completed, count: {SignalReceived paid: 1}}
