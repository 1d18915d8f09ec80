name: expense-report
version: 1.0.0
input:
  type: object
  required: [report, boss, cents]
  properties: {report: {type: string}, boss: {type: string}, cents: {type: integer}}
attributes:
  boss: {type: string, value: "input.boss"}
tasks:
  mail.send: {version: 1.0.0}
  payroll.pay: {version: 1.0.0}
signals:
  decide:
    type: object
    required: [by, approved]
    properties: {by: {type: string}, approved: {type: boolean}, why: {type: string}}
queries:
  decision: "steps.decision.output"
steps:
  - {id: ask, task: mail.send, input: {to: "${input.boss}", text: "Please decide on ${input.report}"}}
  - id: decision
    after: [ask]
    deadline: 7d
    done_when: "steps.decided.status == 'succeeded'"
    steps:
      - id: decided
        await: {signal: decide, where: "payload.by == input.boss"}
      - id: reminders
        repeat: {until: "iteration == 3"}
        steps:
          - {id: pause, sleep: 2d}
          - id: remind
            after: [pause]
            task: mail.send
            input: {to: "${input.boss}", text: "Reminder: please decide on ${input.report}"}
            on_failure: continue
    result: "${steps.decided.output}"
  - id: refused
    when: "!steps.decision.output.approved"
    fail: {code: REFUSED, message: "${steps.decision.output.why}"}
  - id: pay
    after: [refused]
    task: payroll.pay
    input: {report: "${input.report}", cents: "${input.cents}"}
result: {approved_by: "${steps.decision.output.by}"}
