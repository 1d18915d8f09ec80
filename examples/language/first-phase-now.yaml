# The first phase can be read by a query while the second still runs; a failed first phase undoes itself.
# Expected, init ok: the query phase says {id: t1} while complete still runs; completed. Init fails: failed
# INVALID_AMOUNT, the query says null.
name: transfer
version: 1.0.0
input: {type: object, required: [amount], properties: {amount: {type: integer}}}
tasks: {tx.init: {version: 1.0.0}, tx.cancel: {version: 1.0.0}, tx.complete: {version: 1.0.0}, tx.reverse: {version: 1.0.0}}
queries: {phase: "steps.init.output"}
steps:
  - {id: init, task: tx.init, input: {amount: "${input.amount}"}, timeout: 5s, compensate: {task: tx.cancel, input: {request: "${idempotency_key}"}}}
  - {id: complete, task: tx.complete, input: {id: "${steps.init.output.id}"}, compensate: {task: tx.reverse, input: {id: "${steps.init.output.id}"}}}
