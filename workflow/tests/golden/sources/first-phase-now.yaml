name: transfer
version: 1.0.0
input: {type: object, required: [amount], properties: {amount: {type: integer}}}
tasks: {tx.init: {version: 1.0.0}, tx.cancel: {version: 1.0.0}, tx.complete: {version: 1.0.0}}
queries: {phase: "steps.init.output"}
steps:
  - {id: init, task: tx.init, input: {amount: "${input.amount}"}, timeout: 5s, compensate: {task: tx.cancel, input: {id: "${steps.init.output.id}"}}}
  - {id: complete, task: tx.complete, input: {id: "${steps.init.output.id}"}}
