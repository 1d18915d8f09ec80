- name: in stock at the third check
  input: {sku: lamp}
  mocks: {warehouse.count: [{times: 2, output: {count: 0}}, {output: {count: 4}}]}
  expect:
    status: completed
    output: {count: 4, checks: 3}
    includes: ["StepSucceeded check#1", "StepSucceeded check#2", "StepSucceeded check#3", StepSucceeded check]
    not_before: 30s
    ends_by: 31s

- name: five checks reach the limit
  input: {sku: lamp}
  mocks: {warehouse.count: {output: {count: 0}}}
  expect: {status: failed, error: REPEAT_LIMIT, calls: {warehouse.count: 5}}
