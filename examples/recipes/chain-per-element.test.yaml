- name: a small parcel does not wait for a large one
  harmless: [warehouse.pack]
  input: {parcels: [{id: large, items: [sofa]}, {id: small, items: [lamp]}]}
  mocks:
    warehouse.pick: [{when: "input.parcel == 'large'", after: 1h}, {}]
    warehouse.pack: {output: {grams: 900}}
    carrier.book: {output: {tracking: "t-${input.parcel}"}}
  expect:
    status: completed
    output: {shipped: [{parcel: large, tracking: t-large}, {parcel: small, tracking: t-small}], open: []}
    includes: ["StepSucceeded parcels[1]~1.book", "StepSucceeded parcels[1]", "StepSucceeded parcels[0]~1.pick", "StepSucceeded parcels[0]"]

- name: a failed chain is compensated and retried
  input: {parcels: [{id: p1, items: [lamp]}]}
  mocks:
    warehouse.pack: {output: {grams: 900}}
    carrier.book: [{when: "call == 1", error: {code: NO_TRUCK, retryable: false}}, {output: {tracking: t-1}}]
  expect:
    status: completed
    output: {shipped: [{parcel: p1, tracking: t-1}], open: []}
    calls: {warehouse.pick: 2, warehouse.put_back: 1, carrier.book: 2}
    includes: ["StepFailed parcels[0]~1.book NO_TRUCK", "StepSucceeded compensate:parcels[0]~1.pick",
      "RetryScheduled parcels[0] next=2", "StepOpened parcels[0] attempt=2", "StepSucceeded parcels[0]~2.book"]

- name: a sold-out parcel does not stop the others
  input: {parcels: [{id: p1, items: [lamp]}, {id: p2, items: [rug]}]}
  mocks:
    warehouse.pick: [{when: "input.parcel == 'p2'", error: {code: SOLD_OUT, retryable: false}}, {}]
    warehouse.pack: {output: {grams: 900}}
    carrier.book: {output: {tracking: t}}
  expect: {status: completed, output: {shipped: [{parcel: p1, tracking: t}], open: [p2]}, calls: {warehouse.put_back: 0}}

- name: a booking that timed out is cancelled before the chain books again
  input: {parcels: [{id: p1, items: [lamp]}]}
  mocks:
    warehouse.pack: {output: {grams: 900}}
    carrier.book: [{times: 3, error: {code: TIMEOUT}}, {output: {tracking: t-2}}]
  expect:
    status: completed
    includes: ["StepSucceeded compensate:parcels[0]~1.book", "StepScheduled compensate:parcels[0]~1.pick",
      "StepScheduled parcels[0]~2.book"]

- name: a cancel does not put back a parcel that the carrier has collected
  input: {parcels: [{id: p1, items: [lamp]}]}
  mocks:
    warehouse.pack: {output: {grams: 900}}
    carrier.book: {after: 10s, output: {tracking: t-1}}
    carrier.cancel: {error: {code: COLLECTED, retryable: false}}
  cancel: 5s
  until: 30d
  expect:
    status: running
    includes: ["StepSuspended compensate:parcels[0]~1.book COLLECTED"]
    calls: {warehouse.put_back: 0}
