- name: each run charges the price
  input: {price_cents: 999}
  until: 31d
  expect: {status: running, runs: 2, inputs: {billing.charge: [{cents: 999}, {cents: 999}]}}
