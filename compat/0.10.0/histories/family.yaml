# A child, a parent that calls several, and one that waits for signals: what 0.2.0 added.
name: part
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
tasks: {op: {version: 1.0.0}}
steps:
  - {id: work, task: op, input: {n: "${input.n}"}, compensate: {task: op, input: {undo: "${idempotency_key}"}}}
result: {n: "${input.n}"}
---
name: family
version: 1.0.0
input: {type: object, required: [customer, count], properties: {customer: {type: string}, count: {type: integer}}}
attributes:
  customer: {type: string, value: input.customer}
  count: {type: integer, value: input.count}
workflows: {part: {version: 1.0.0}}
steps:
  - id: parts
    for: {each: range(input.count), as: n, concurrency: 2}
    workflow: {name: part}
    input: {n: "${n}"}
  - {id: tell, after: [parts], signal: {execution: "box-${input.customer}", name: add, payload: {n: 100}}}
result: {parts: "${steps.parts.output}"}
---
name: box
version: 1.0.0
signals: {add: {type: object, required: [n], properties: {n: {type: integer}}}, stop: {}}
queries: {sum: "coalesce(steps.all.output, []).map(one, one.n).sum()"}
tasks: {op: {version: 1.0.0}}
steps:
  - {id: all, await: {signal: add, until: "count == 3"}}
  - {id: parked, after: [all], task: op, retry: {max_attempts: 1}, on_failure: suspend}
handlers:
  exit: [{id: note, compute: "1"}]
result: {sum: "${steps.all.output.map(one, one.n).sum()}"}
