- name: the inspection succeeds
  harmless: [inspectors.visit]
  input: {house: h-1}
  mocks: {inspectors.visit: {after: 2h, output: {grade: A}}}
  expect: {status: completed, output: {report: {grade: A}, inspection_error: null}}

- name: the child is named after its parent and step
  starts: [{id: sale-1, input: {house: h-1}}]
  mocks: {inspectors.visit: {after: 2h, output: {grade: A}}}
  expect: {of: sale-1.inspect, status: completed, output: {grade: A}}

- name: a retry starts a new child
  starts: [{id: sale-1, input: {house: h-1}}]
  mocks: {inspectors.visit: [{times: 1, error: {code: NOBODY_HOME}}, {output: {grade: B}}]}
  expect: {of: "sale-1.inspect:a2", status: completed, output: {grade: B}}

- name: the step fails with the error of the child
  input: {house: h-1}
  mocks: {inspectors.visit: {error: {code: NOBODY_HOME}}}
  expect: {status: failed, error: NOBODY_HOME, calls: {inspectors.visit: 2, notary.sign: 0}}

- name: a cancel reaches the child
  starts: [{id: sale-1, input: {house: h-1}}]
  mocks: {inspectors.visit: {never: true}}
  cancel: {at: 1h, to: sale-1}
  expect: {of: sale-1.inspect, status: cancelled}
