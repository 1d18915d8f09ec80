- name: three requests make one order
  input: {supplier: acme}
  signals:
    - {at: 1m, name: add, payload: {sku: bolt, quantity: 10}}
    - {at: 2m, name: add, payload: {sku: nut, quantity: 5}}
    - {at: 3m, name: add, payload: {sku: bolt, quantity: 30}}
  until: 10m
  expect:
    status: running
    runs: 2
    inputs: {suppliers.order: [{supplier: acme, lines: [{sku: bolt, quantity: 40}, {sku: nut, quantity: 5}]}]}

- name: an incomplete batch is ordered after an hour
  input: {supplier: acme}
  signals: [{at: 1m, name: add, payload: {sku: bolt, quantity: 10}}]
  until: 2h
  expect: {status: running, runs: 2, inputs: {suppliers.order: [{supplier: acme, lines: [{sku: bolt, quantity: 10}]}]}}

- name: a request during an order joins the next one
  input: {supplier: acme, most: 1}
  mocks: {suppliers.order: {after: 10m}}
  signals:
    - {at: 1m, name: add, payload: {sku: bolt, quantity: 1}}
    - {at: 2m, name: add, payload: {sku: nut, quantity: 2}}
    - {at: 3m, name: add, payload: {sku: bolt, quantity: oops}, refused: INVALID_SIGNAL}
  until: 1h
  expect:
    status: running
    runs: 3
    inputs:
      suppliers.order:
        - {supplier: acme, lines: [{sku: bolt, quantity: 1}]}
        - {supplier: acme, lines: [{sku: nut, quantity: 2}]}
