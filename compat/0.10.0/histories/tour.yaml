# A bit of every kind of step and attribute.
name: tour
version: 1.0.0
signals: {go: {type: object}}
queries: {turns: "steps.turns.output"}
tasks: {op: {version: 1.0.0}, undo: {version: 1.0.0}}
steps:
  - {id: skipped, when: "false", task: op}
  - {id: big, compute: "{'int': 9007199254740993, 'double': 0.1, 'text': 'ä€😀', 'list': range(5)}"}
  - id: turns
    repeat: {until: "iteration == 3"}
    task: op
    input: {turn: "${iteration}", before: "${previous}"}
  - id: risky
    after: [turns]
    steps:
      - {id: try, task: op, input: {text: "${steps.big.output.text}"}, compensate: {task: undo}}
      - {id: refuse, after: [try], fail: {code: NOT_TODAY, message: "not with ${steps.big.output.int}"}}
    on_failure: continue
  - id: race
    after: [risky]
    done_when: "steps.timer.status == 'succeeded'"
    steps:
      - {id: never, await: {signal: go}}
      - {id: timer, sleep: 1ms}
    result: "${steps.timer.status}"
  - id: late
    after: [race]
    deadline: 20ms
    on_deadline: continue
    await: {signal: go}
  - {id: last, after: [late], sleep_until: "2020-01-01T00:00:00Z"}
result: {race: "${steps.race.output}", risky: "${steps.risky.status}", turns: "${steps.turns.output}"}
