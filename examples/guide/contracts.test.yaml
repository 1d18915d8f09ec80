- name: the default is filled in
  input: {customer: ann, cents: 90000}
  mocks: {loans.rate: {output: {percent: 4.5}}}
  expect: {status: completed, output: {rate: 4.5}, inputs: {loans.rate: [{cents: 90000, months: 24}]}}

- name: invalid input is rejected
  starts:
    - {id: little, input: {customer: ann, cents: 1}, refused: INVALID_INPUT}
    - {id: typo, input: {customer: ann, cents: 90000, month: 12}, refused: INVALID_INPUT}
    - {id: nobody, input: {cents: 90000}, refused: INVALID_INPUT}

- name: invalid task output fails the step without a retry
  input: {customer: ann, cents: 90000}
  mocks: {loans.rate: {output: {percent: -1}}}
  expect: {status: failed, error: OUTPUT_CONTRACT_VIOLATION, calls: {loans.rate: 1}}
