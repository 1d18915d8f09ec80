- name: a cancel waits for the running task
  mocks: {ground.dig: {after: 10d}, walls.build: {after: 60d}}
  cancel: 67d
  expect:
    status: cancelled
    includes: [CancelRequested, StepClosing (workflow) cancelled, StepSucceeded walls, CompensationStarted (workflow) walls dig,
      "StepSucceeded compensate:walls", "StepSucceeded compensate:dig", WorkflowCancelled compensation=completed]
    not_before: 70d

- name: a cancel stops waiting after the grace period
  mocks: {ground.dig: {after: 10d}, walls.build: {never: true}}
  cancel: 20d
  expect:
    status: cancelled
    includes: ["TimerFired grace:", StepAttemptUncertain walls stopped, "StepSucceeded compensate:walls"]
    calls: {walls.tear_down: 1, ground.fill: 1}
    not_before: 27d

- name: a forced cancel compensates nothing
  mocks: {ground.dig: {after: 10d}, walls.build: {never: true}}
  cancel: {at: 20d, force: true}
  expect: {status: cancelled, includes: [CancelRequested force, WorkflowCancelled], calls: {ground.fill: 0}, ends_by: 481h}

- name: the workflow times out
  mocks: {ground.dig: {after: 10d}, walls.build: {never: true}}
  expect: {status: timed_out, includes: [WorkflowTimeoutReached, StepClosing (workflow) timeout, "StepSucceeded compensate:dig", WorkflowTimedOut compensation=completed]}

- name: a pause accepts results but starts no step
  mocks: {ground.dig: {after: 10d}, walls.build: {after: 60d}}
  pause: 5d
  resume: 50d
  expect: {status: completed, includes: [WorkflowPaused, StepSucceeded dig, WorkflowResumed, StepScheduled walls], not_before: 110d}
