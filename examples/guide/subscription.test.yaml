- name: each run charges 100 times the price
  input: {price_cents: 999}
  until: 31d
  expect: {status: running, runs: 2, inputs: {billing.charge: [{cents: 99900}, {cents: 99900}]}}
