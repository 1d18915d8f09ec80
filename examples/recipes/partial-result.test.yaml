- name: all answer in time
  harmless: [fares.search]
  input: {from: ARN, to: LIS}
  mocks: {fares.search: {after: 1s, output: [{airline: "${input.airline}", cents: 9900}]}}
  expect:
    status: completed
    output: {fares: [{airline: aero, cents: 9900}, {airline: bird, cents: 9900}, {airline: cloud, cents: 9900}], missing: []}
    ends_by: 2s

- name: one is late, one fails
  input: {from: ARN, to: LIS}
  mocks:
    fares.search:
      - {when: "input.airline == 'bird'", never: true}
      - {when: "input.airline == 'cloud'", error: {code: BAD_GATEWAY}}
      - {after: 1s, output: [{airline: "${input.airline}", cents: 9900}]}
  expect:
    status: completed
    output: {fares: [{airline: aero, cents: 9900}], missing: [bird, cloud]}
    includes: [StepClosing search deadline, "StepCancelled search[1]", StepSucceeded search]
    not_before: 5s
    ends_by: 6s

- name: no airline answers
  input: {from: ARN, to: LIS}
  mocks: {fares.search: {never: true}}
  expect: {status: failed, error: NO_FARES}
