- name: two jobs, one after the other
  starts:
    - {id: mill-1, workflow: machine}
    - {id: j1, workflow: mill-job, input: {machine: mill-1, program: gear}, at: 1s}
    - {id: j2, workflow: mill-job, input: {machine: mill-1, program: lid}, at: 2s}
  mocks: {mill.run: {after: 10m, output: "${input.program}"}}
  until: 3h
  expect: {of: j2, status: completed, output: lid, not_before: 20m, ends_by: 21m}

- name: a job that fails gives the machine back
  starts:
    - {id: mill-1, workflow: machine}
    - {id: j1, workflow: mill-job, input: {machine: mill-1, program: gear}, at: 1s}
    - {id: j2, workflow: mill-job, input: {machine: mill-1, program: lid}, at: 2s}
  mocks: {mill.run: [{when: "input.program == 'gear'", after: 1m, error: {code: TOOL_BROKEN, retryable: false}}, {after: 10m, output: lid}]}
  until: 3h
  expect: {of: j2, status: completed, output: lid, ends_by: 12m}

- name: one that gives up waiting is passed over
  starts:
    - {id: mill-1, workflow: machine}
    - {id: j1, workflow: mill-job, input: {machine: mill-1, program: gear}, at: 1s}
    - {id: j2, workflow: mill-job, input: {machine: mill-1, program: lid}, at: 2s}
    - {id: j3, workflow: mill-job, input: {machine: mill-1, program: nut}, at: 3s}
  mocks: {mill.run: {after: 10m, output: "${input.program}"}}
  cancel: {at: 5m, to: j2}
  until: 5h
  expect: {of: j3, status: completed, output: nut, ends_by: 21m}

- name: a cancelled holder keeps the machine until its task ends
  starts:
    - {id: mill-1, workflow: machine}
    - {id: j1, workflow: mill-job, input: {machine: mill-1, program: gear}, at: 1s}
    - {id: j2, workflow: mill-job, input: {machine: mill-1, program: lid}, at: 2s}
  mocks: {mill.run: {after: 10m, output: "${input.program}"}}
  cancel: {at: 5m, to: j1}
  until: 3h
  expect: {of: j2, status: completed, output: lid, not_before: 20m, ends_by: 21m}

- name: a task that times out is stopped before the release
  starts:
    - {id: mill-1, workflow: machine}
    - {id: j1, workflow: mill-job, input: {machine: mill-1, program: gear}, at: 1s}
  mocks: {mill.run: {never: true}}
  until: 3h
  expect:
    of: j1
    status: failed
    includes: ["StepSucceeded compensate:run", "StepScheduled compensate:ask"]
