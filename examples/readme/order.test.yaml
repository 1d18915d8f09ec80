- name: the order ships
  input: &order {order_id: o-1, items: [lamp, rug]}
  mocks: {parcels.ship: {output: p-1}}
  invariants:
    a charge ends shipped or refunded: >-
      !finished || effects['payments.charge'].all(c,
      c.undone != effects['parcels.ship'].exists(s, !s.undone))
  expect: {status: completed, output: {parcel: p-1}, calls: {parcels.recall: 0, payments.refund: 0, stock.release: 0}}

- name: a refused parcel is refunded without a recall
  input: *order
  mocks: {parcels.ship: {error: {code: NO_TRUCK}}}
  expect: {status: failed, calls: {parcels.ship: 5, parcels.recall: 0, payments.refund: 1, stock.release: 2}}

- name: a cancel during shipping recalls the parcel before the refund
  input: *order
  mocks: {parcels.ship: {after: 10s}}
  cancel: 5s
  expect:
    status: cancelled
    includes: [CancelRequested, StepSucceeded ship, "StepSucceeded compensate:ship", "StepScheduled compensate:charge"]

- name: a timeout recalls the parcel before the refund
  input: *order
  mocks: {parcels.ship: {never: true}}
  expect:
    status: failed
    error: TIMEOUT
    includes: ["StepSucceeded compensate:ship", "StepScheduled compensate:charge"]

- name: a lost worker may have shipped, even if later attempts are refused
  input: *order
  mocks: {parcels.ship: [{times: 1, lost: 5s}, {error: {code: NO_TRUCK}}]}
  expect:
    status: failed
    error: NO_TRUCK
    includes: ["StepSucceeded compensate:ship", "StepScheduled compensate:charge"]

- name: a failed recall holds the refund
  input: *order
  mocks: &gone
    parcels.ship: {after: 10s}
    parcels.recall: {error: {code: ALREADY_SHIPPED, retryable: false}}
  cancel: 5s
  until: 30d
  expect:
    status: running
    includes: ["StepSuspended compensate:ship ALREADY_SHIPPED"]
    calls: {payments.refund: 0, stock.release: 0}

- name: the parcel comes back, and resolving the recall releases the refund
  input: *order
  mocks: *gone
  cancel: 5s
  redrive: [{at: 7d, steps: ["compensate:ship"], action: resolve}]
  expect: {status: cancelled, calls: {payments.refund: 1, stock.release: 2}, not_before: 7d}

- name: the customer keeps the parcel, and a forced cancel keeps the charge
  input: *order
  mocks: *gone
  cancel: [{at: 5s}, {at: 7d, force: true}]
  expect:
    status: cancelled
    includes: [WorkflowCancelled compensation=failed]
    calls: {payments.refund: 0, stock.release: 0}

- name: a refund that fails during an outage can be redriven
  input: *order
  mocks:
    parcels.ship: {error: {code: NO_TRUCK}}
    payments.refund: [{times: 3, error: {code: BANK_DOWN}}, {output: refunded}]
  redrive: [{at: 1h, steps: ["compensate:charge"]}]
  expect: {status: failed, includes: ["StepSucceeded compensate:charge"], calls: {payments.refund: 4}}
