- name: two of four meters fail
  harmless: [meters.read]
  input: {meters: [a, b, c, d]}
  mocks: {meters.read: [{when: "input.meter in ['b', 'd']", error: {code: SILENT}}, {output: 7}]}
  expect:
    status: completed
    output: {values: [7, null, 7, null], failed: [{meter: b, why: SILENT}, {meter: d, why: SILENT}], stopped: []}

- name: a third failure fails the step
  input: {meters: [a, b, c, d]}
  mocks: {meters.read: [{when: "input.meter != 'a'", error: {code: SILENT}}, {output: 7}]}
  expect: {status: failed, error: SILENT}

- name: two values are enough
  input: {meters: [a, b, c, d], enough: 2}
  mocks: {meters.read: [{when: "input.meter in ['a', 'd']", output: 7}, {after: 1m, output: 8}]}
  expect:
    status: completed
    output: {values: [7, null, null, 7], failed: [], stopped: [b, c]}
    includes: [StepClosing read done, StepSucceeded read]
    ends_by: 1s
