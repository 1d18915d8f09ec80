- name: the machine is returned after a success
  input: {scene: s-1}
  mocks: {machines.rent: {output: {id: m-1}}, frames.render: {output: {frames: 240}}}
  expect: {status: completed, output: {frames: 240}, includes: [StepClosing work done, "StepSucceeded compensate:work.machine", StepSucceeded work]}

- name: the machine is returned after a failure
  input: {scene: s-1}
  mocks: {machines.rent: {output: {id: m-1}}, frames.render: {error: {code: NO_LIGHT, retryable: false}}}
  expect: {status: failed, error: NO_LIGHT, calls: {machines.return: 1}}
