# The timer keeps executions open, so that every fault interrupts some.
name: ledger
version: 1.0.0
tasks:
  ledger.write: {version: 1.0.0}
steps:
  - {id: debit, task: ledger.write, timeout: 10m, input: "${input}"}
  - {id: pause, after: [debit], sleep: 2s}
  - {id: credit, after: [pause], task: ledger.write, timeout: 10m, input: "${steps.debit.output}"}
result: "${steps.credit.output}"
