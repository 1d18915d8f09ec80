# `orbit test` applies no limits. These cases check that a job ends, and so unlocks, only once the machine is idle.
- name: a job loads its program and runs it
  input: {machine: mill-1, program: gear}
  mocks: {mill.load: {after: 1m, output: loaded}, mill.run: {after: 10m, output: "${input.program}"}}
  expect: {status: completed, output: gear, not_before: 11m}

- name: a cancelled job ends only after its task
  input: {machine: mill-1, program: gear}
  mocks: {mill.run: {after: 10m, output: gear}}
  cancel: {at: 5m}
  expect: {status: cancelled, not_before: 10m, ends_by: 11m}

- name: a task that times out is stopped before the job ends
  input: {machine: mill-1, program: gear}
  mocks: {mill.run: {never: true}}
  expect: {status: failed, includes: ["StepSucceeded compensate:run"]}
