- name: the next run has the fix
  input: {cents: 9}
  until: 31d
  expect: {status: running, runs: 2, inputs: {billing.charge: [{cents: 900}, {cents: 9}]}}
