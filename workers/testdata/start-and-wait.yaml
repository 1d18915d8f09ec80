# For the SDKs' tests of a start that waits. It fails if n is 0.
name: nap
version: 1.0.0
steps:
  - {id: nap, sleep: 200ms}
  - {id: quotient, compute: "100 / input.n"}
result: "${steps.quotient.output}"
