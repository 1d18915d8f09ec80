- name: the bike accepts first and the van is called off
  harmless: [labels.print]
  input: {parcel: p-1}
  mocks:
    couriers.bike: {after: 2s, output: {courier: bob}}
    couriers.van: {after: 9s, output: {courier: vera}}
  expect:
    status: completed
    output: {courier: bob}
    includes: [StepClosing found done, StepSucceeded found.van, CompensationStarted found found.van,
      "StepSucceeded compensate:found.van", StepSucceeded found, StepScheduled label]
    calls: {couriers.call_off: 1}
    ends_by: 10s

- name: the van never answers and is called off after the grace period
  input: {parcel: p-1}
  mocks: {couriers.bike: {after: 2s, output: {courier: bob}}, couriers.van: {never: true}}
  expect: {status: completed, output: {courier: bob}, includes: ["TimerFired grace:found"], not_before: 22s, ends_by: 23s}

- name: the bike refuses and the van accepts
  input: {parcel: p-1}
  mocks:
    couriers.bike: {error: {code: TOO_HEAVY, retryable: false}}
    couriers.van: {after: 1m, output: {courier: vera}}
  expect: {status: completed, output: {courier: vera}, calls: {couriers.call_off: 0}}

- name: both couriers refuse
  input: {parcel: p-1}
  mocks:
    couriers.bike: {error: {code: TOO_HEAVY, retryable: false}}
    couriers.van: {error: {code: TOO_FAR, retryable: false}}
  expect: {status: failed, error: NO_COURIER, calls: {labels.print: 0}}

- name: a courier that cannot be called off waits for an operator
  input: {parcel: p-1}
  mocks:
    couriers.bike: {after: 2s, output: {courier: bob}}
    couriers.van: {after: 9s, output: {courier: vera}}
    couriers.call_off: {error: {code: ON_THE_WAY, retryable: false}}
  until: 1d
  expect: {status: running, includes: ["StepSuspended compensate:found.van ON_THE_WAY"], calls: {labels.print: 0}}

- name: both accept during a pause, and the van is called off
  input: {parcel: p-1}
  mocks:
    couriers.bike: {after: 2s, output: {courier: bob}}
    couriers.van: {after: 9s, output: {courier: vera}}
  pause: 1s
  resume: 1m
  expect: {status: completed, output: {courier: bob}, includes: ["StepSucceeded compensate:found.van"]}
