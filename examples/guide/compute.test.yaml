- name: a small cart pays freight
  input: {lines: [{cents: 1200, quantity: 2}]}
  expect: {status: completed, output: {goods: 2400, freight: 490, total: 2890}}

- name: a large cart with a voucher
  input: {lines: [{cents: 1200, quantity: 5}], voucher: 1000}
  expect: {status: completed, output: {goods: 6000, freight: 0, total: 5000}}

- name: an empty cart
  input: {lines: [], voucher: 1000}
  expect: {status: completed, output: {goods: 0, freight: 490, total: 0}}
