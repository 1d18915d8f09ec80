- name: two steps run concurrently
  input: {name: Ann}
  mocks:
    accounts.create: {after: 1h, output: {address: ann@example.com}}
    laptops.order: {after: 2h}
  expect:
    status: completed
    output: {address: ann@example.com}
    includes: [StepScheduled account, StepScheduled laptop, StepSucceeded account, StepSucceeded laptop, StepScheduled welcome]
    inputs: {mail.send: [{to: ann@example.com, text: "Welcome, Ann!"}]}
    ends_by: 121m
