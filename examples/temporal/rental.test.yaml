- name: an approved booking gets a car
  input: b-1
  mocks:
    cars.reserve: {output: car-7}
  signals: [{at: 1h, name: reviewed, payload: true}]
  expect: {status: completed, output: car-7, calls: {deposits.release: 0}}

- name: a rejection releases the deposit
  input: b-1
  signals: [{at: 1h, name: reviewed, payload: false}]
  expect: {status: failed, error: REJECTED, calls: {deposits.release: 1, cars.reserve: 0}}

- name: so do three days without a review
  input: b-1
  expect: {status: failed, error: AWAIT_TIMEOUT, calls: {deposits.release: 1, cars.reserve: 0}}
