- name: approved on the third day, after one reminder
  harmless: [mail.send]
  input: {report: r-1, boss: eve, cents: 9900}
  signals: [{at: 60h, name: decide, payload: {by: eve, approved: true}}]
  invariants:
    only the deadline fails the decision: >-
      steps.decision.error.code in [null, 'DEADLINE_EXCEEDED']
  expect:
    status: completed
    output: {approved_by: eve}
    calls: {mail.send: 2, payroll.pay: 1}
    includes: [StepSucceeded decision.decided, StepClosing decision done, "StepCancelled decision.reminders#2.pause", StepSucceeded pay]

- name: a decision by somebody else is ignored
  input: {report: r-1, boss: eve, cents: 9900}
  signals:
    - {at: 1h, name: decide, payload: {by: mallory, approved: true}}
    - {at: 2h, name: decide, payload: {by: eve, approved: false, why: no receipt}}
  expect: {status: failed, error: REFUSED, calls: {payroll.pay: 0}}

- name: nobody decides
  input: {report: r-1, boss: eve, cents: 9900}
  queries: [{at: 1h, name: decision, value: null}]
  expect: {status: failed, error: DEADLINE_EXCEEDED, calls: {mail.send: 4, payroll.pay: 0}, not_before: 7d}

- name: a decision without a name is refused
  input: {report: r-1, boss: eve, cents: 9900}
  signals:
    - {at: 1h, name: decide, payload: {approved: true}, refused: INVALID_SIGNAL}
    - {at: 2h, name: decide, payload: {by: eve, approved: true}}
  expect: {status: completed}
