- name: one boat replies and one does not exist
  starts:
    - {id: anna, workflow: boat, input: {warden: w-1}}
    - {id: w-1, workflow: weather-warning, input: {boats: [anna, berta]}, at: 1m}
  expect:
    of: w-1
    status: completed
    output: {missing: [berta]}
    includes: ["StepFailed warn[1] EXECUTION_NOT_FOUND handled=true", "StepSucceeded safe[0]", "StepFailed safe[1] AWAIT_TIMEOUT handled=true"]
    not_before: 2h
