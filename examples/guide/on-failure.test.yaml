- name: the images fail and the article is published
  harmless: [images.shrink, search.index]
  input: {article: a-1}
  mocks: {images.shrink: {error: {code: TOO_LARGE}}}
  expect:
    status: completed
    output: {images: TOO_LARGE, index: succeeded}
    includes: [StepFailed images TOO_LARGE handled=true, StepScheduled publish]

- name: publishing fails the workflow
  input: {article: a-1}
  mocks: {site.publish: {error: {code: LOCKED}}}
  expect: {status: failed, error: LOCKED, calls: {search.index: 0}, includes: [StepFailed publish LOCKED handled=false]}

- name: the first rule continues
  input: {article: a-1}
  mocks: {search.index: {error: {code: ALREADY_INDEXED}}}
  expect: {status: completed, output: {images: null, index: failed}}

- name: the second rule fails the workflow
  input: {article: a-1}
  mocks: {search.index: {error: {code: LANGUAGE_UNKNOWN}}}
  expect: {status: failed, error: LANGUAGE_UNKNOWN}

- name: any other error suspends the step
  input: {article: a-1}
  mocks: {search.index: [{times: 1, error: {code: DISK_FULL}}, {}]}
  redrive: [{at: 3h}]
  expect: {status: completed, includes: [StepSuspended index DISK_FULL, WorkflowRedriven retry index, StepSucceeded index], not_before: 3h}
