- name: three of five are enough
  harmless: [suppliers.ask]
  input: {part: bolt, suppliers: [a, b, c, d, e]}
  mocks:
    suppliers.ask:
      - {when: "input.supplier in ['a', 'c', 'd']", after: 1h, output: {from: "${input.supplier}", cents: 12}}
      - {when: "input.supplier == 'b'", error: {code: OUT_OF_STOCK, retryable: false}}
      - {never: true}
    purchasing.choose: {output: {order_at: c}}
  expect:
    status: completed
    output: {order_at: c}
    includes: [StepFanOut ask 5 items, StepClosing ask done, "StepCancelled ask[4]", StepSucceeded ask]
    inputs: {purchasing.choose: [{offers: [{from: a, cents: 12}, {from: c, cents: 12}, {from: d, cents: 12}]}]}
    ends_by: 61m

- name: the step ends once three offers are impossible
  input: {part: bolt, suppliers: [a, b, c, d]}
  mocks:
    suppliers.ask:
      - {when: "input.supplier in ['a', 'b']", error: {code: OUT_OF_STOCK, retryable: false}}
      - {never: true}
  expect: {status: failed, error: TOO_FEW_OFFERS, calls: {purchasing.choose: 0}, ends_by: 1s}

- name: the deadline passes
  input: {part: bolt, suppliers: [a, b, c, d]}
  mocks:
    suppliers.ask: [{when: "input.supplier == 'a'", output: {from: a, cents: 9}}, {never: true}]
  expect: {status: failed, error: TOO_FEW_OFFERS, includes: [StepClosing ask deadline], not_before: 2d}
