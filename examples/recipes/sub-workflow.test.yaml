- name: two warehouses
  input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}, {warehouse: south, items: [rug]}]}
  mocks: {carrier.book: {output: {tracking: "t-${input.warehouse}"}}}
  invariants:
    an order that is given up releases its stock: >-
      status in ['running', 'completed'] || effects['warehouse.reserve'].all(r,
      effects['warehouse.release'].exists(e, e.input.warehouse == r.input.warehouse))
  expect: {status: completed, output: {tracking: [t-north, t-south]}, calls: {warehouse.reserve: 2}}

- name: one delivery fails
  input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}, {warehouse: south, items: [rug]}]}
  mocks:
    carrier.book:
      - {when: "input.warehouse == 'south'", after: 1h, error: {code: NO_TRUCK, retryable: false}}
      - {output: {tracking: t-1}}
  expect:
    status: failed
    error: NO_TRUCK
    includes: ["StepSucceeded deliver[0]", "StepFailed deliver[1] NO_TRUCK", "StepSucceeded compensate:deliver[0]", "StepSucceeded compensate:charge"]
    calls: {warehouse.release: 2, carrier.recall: 1, payments.refund: 1}

- name: the failed child compensates its own steps
  starts: [{id: o-1, input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}, {warehouse: south, items: [rug]}]}}]
  mocks: {carrier.book: [{when: "input.warehouse == 'south'", error: {code: NO_TRUCK, retryable: false}}, {output: {tracking: t}}]}
  expect:
    of: o-1.deliver.1
    status: failed
    error: NO_TRUCK
    includes: [StepSucceeded reserve, StepFailed book NO_TRUCK, "StepSucceeded compensate:reserve"]

- name: a cancel reaches the children and waits for them
  input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}]}
  mocks: {carrier.book: {never: true}}
  cancel: 1m
  expect: {status: cancelled, calls: {warehouse.release: 1, payments.refund: 1, carrier.cancel: 1, carrier.recall: 0}}

- name: a child that cannot cancel its booking holds the refund
  input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}]}
  mocks: {carrier.book: {never: true}, carrier.cancel: {error: {code: COLLECTED, retryable: false}}}
  cancel: 1m
  until: 30d
  expect:
    status: running
    includes: ["StepSuspended compensate:book COLLECTED"]
    calls: {warehouse.release: 0, payments.refund: 0}

- name: a delivery that cannot be taken back holds the refund
  input: {order: o-1, deliveries: [{warehouse: north, items: [lamp]}, {warehouse: south, items: [rug]}]}
  mocks:
    carrier.book:
      - {when: "input.warehouse == 'south'", after: 1h, error: {code: NO_TRUCK, retryable: false}}
      - {output: {tracking: t-1}}
    carrier.recall: {error: {code: DELIVERED, retryable: false}}
  until: 30d
  expect: {status: running, includes: ["StepSuspended compensate:deliver[0] DELIVERED"], calls: {payments.refund: 0}}
