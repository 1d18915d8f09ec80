# The exact retry delays and idempotency keys, from the SHA-256 formulas in L3 and L11 of docs/language.md. Run 2 has
# its own keys.
name: keys-and-delays
version: 1.0.0
input: {type: object, properties: {n: {type: integer, default: 1}}}
tasks: {k.pay: {version: 1.0.0}, k.undo: {version: 1.0.0}}
signals: {s: {type: object}}
steps:
  - {id: pay, task: k.pay, retry: {max_attempts: 4, initial_delay: 1s, multiplier: 3, max_delay: 5s}, compensate: {task: k.undo, input: {key: "${idempotency_key}"}, always: true}}
  - {id: later, after: [pay], sleep: 5s}
  - {id: a, after: [later], await: {signal: s}}
  - {id: b, after: [pay], await: {signal: s}}
  - {id: again, after: [a, b], when: "input.n == 1", continue_as_new: {input: {n: 2}}}
result: {a: "${steps.a.output.i}", b: "${steps.b.output.i}"}
