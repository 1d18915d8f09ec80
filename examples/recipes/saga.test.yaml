- name: every step succeeds
  input: {day: "2027-03-01", guests: 80}
  mocks: {venue.book: {output: {booking: b-1, room: blue}}}
  expect: {status: completed, output: {room: blue}, calls: {venue.cancel: 0, mail.send: 0}}

- name: the announcement fails
  input: {day: "2027-03-01", guests: 80}
  mocks:
    venue.book: {output: {booking: b-1, room: blue}}
    speakers.invite: {after: 1m}
    website.announce: {error: {code: NOT_FOUND, message: no such page, retryable: false}}
  expect:
    status: failed
    error: NOT_FOUND
    includes: [CompensationStarted (workflow) speakers catering venue, "StepSucceeded compensate:speakers",
      "StepSucceeded compensate:catering", "StepSucceeded compensate:venue", CompensationCompleted (workflow),
      "StepSucceeded on:failure.apologise", WorkflowFailed NOT_FOUND compensation=completed]

- name: a booking that timed out is cancelled
  input: {day: "2027-03-01", guests: 80}
  mocks: {venue.book: {never: true}}
  expect:
    status: failed
    error: TIMEOUT
    calls: {venue.book: 3, venue.cancel: 1, catering.order: 0}
    includes: ["StepSucceeded compensate:venue", WorkflowFailed TIMEOUT compensation=completed]

- name: a failed compensation waits for an operator
  input: {day: "2027-03-01", guests: 80}
  mocks:
    venue.book: {output: {booking: b-1, room: blue}}
    venue.cancel: {error: {code: ASK_BY_PHONE, retryable: false}}
    website.announce: {error: {code: NOT_FOUND, retryable: false}}
  redrive: [{at: 1d, steps: ["compensate:venue"], action: resolve}]
  expect:
    status: failed
    includes: ["StepSuspended compensate:venue ASK_BY_PHONE", "WorkflowRedriven resolve compensate:venue", WorkflowFailed NOT_FOUND compensation=completed]
    not_before: 1d

- name: a cancel compensates every booking
  input: {day: "2027-03-01", guests: 80}
  mocks: {venue.book: {output: {booking: b-1, room: blue}}, speakers.invite: {after: 1h}}
  cancel: 10m
  expect: {status: cancelled, calls: {venue.cancel: 1, catering.cancel: 1, speakers.disinvite: 1}}

- name: a cancel during the announcement retracts it first
  input: {day: "2027-03-01", guests: 80}
  mocks: {venue.book: {output: {booking: b-1, room: blue}}, website.announce: {after: 10s}}
  cancel: 5s
  expect: {status: cancelled, includes: ["StepSucceeded compensate:announce", "StepScheduled compensate:venue"]}

- name: the bookings stay while the announcement may be online
  input: {day: "2027-03-01", guests: 80}
  mocks:
    venue.book: {output: {booking: b-1, room: blue}}
    website.announce: {error: {code: TIMEOUT}}
    website.retract: {error: {code: SITE_DOWN}}
  until: 30d
  expect:
    status: running
    includes: ["StepSuspended compensate:announce SITE_DOWN"]
    calls: {venue.cancel: 0, catering.cancel: 0, speakers.disinvite: 0}
