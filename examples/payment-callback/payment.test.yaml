- name: the callback arrives an hour later
  input: {cents: 500}
  mocks: {vendor.submit: {output: {payment_id: pay_1}}}
  signals: [{at: 1h, name: settled, key: pay_1, payload: {paid: true}}]
  expect: {status: completed, output: {payment_id: pay_1}, not_before: 1h}

- name: the callback arrives twice, before the vendor has responded
  input: {cents: 500}
  mocks: {vendor.submit: {after: 5s, output: {payment_id: pay_1}}}
  signals:
    - {at: 1s, name: settled, key: pay_1, dedup_id: evt_1, payload: {paid: true}}
    - {at: 2s, name: settled, key: pay_1, dedup_id: evt_1, payload: {paid: true}}
  expect: {status: completed, calls: {orders.ship: 1}}

- name: a declined payment ships nothing
  input: {cents: 500}
  mocks: {vendor.submit: {output: {payment_id: pay_1}}}
  signals: [{at: 1h, name: settled, key: pay_1, payload: {paid: false}}]
  expect: {status: failed, error: DECLINED, calls: {orders.ship: 0}}

- name: the callback of another payment does not count
  input: {cents: 500}
  mocks: {vendor.submit: {output: {payment_id: pay_1}}}
  signals: [{at: 1h, name: settled, key: pay_2, payload: {paid: true}}]
  expect: {status: failed, error: AWAIT_TIMEOUT, calls: {orders.ship: 0}}
