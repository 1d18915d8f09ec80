- name: finished at the third poll
  harmless: [transcoder.status]
  input: {video: v-1}
  mocks:
    transcoder.submit: {output: {job: j-9}}
    transcoder.status: [{times: 2, output: {state: RUNNING}}, {output: {state: DONE, files: [v-1.mp4]}}]
  expect:
    status: completed
    output: {files: [v-1.mp4], polls: 3}
    includes: ["StepSucceeded poll#1", "StepSucceeded poll#2", "StepSucceeded poll#3", StepSucceeded publish]
    not_before: 12s
    ends_by: 13s

- name: the job fails
  input: {video: v-1}
  mocks:
    transcoder.submit: {output: {job: j-9}}
    transcoder.status: {output: {state: FAILED, reason: broken stream}}
  expect: {status: failed, error: TRANSCODING_FAILED, calls: {transcoder.abort: 1, catalogue.publish: 0}}

- name: a failed poll is retried
  input: {video: v-1}
  mocks:
    transcoder.submit: {output: {job: j-9}}
    transcoder.status: [{times: 1, error: {code: GATEWAY}}, {output: {state: DONE, files: []}}]
  expect: {status: completed, output: {files: [], polls: 1}, includes: ["RetryScheduled poll#1 next=2"]}

- name: the deadline aborts the job
  input: {video: v-1}
  mocks: {transcoder.submit: {output: {job: j-9}}, transcoder.status: {output: {state: RUNNING}}}
  expect: {status: failed, error: DEADLINE_EXCEEDED, calls: {transcoder.abort: 1}, not_before: 6h, ends_by: 361m}
