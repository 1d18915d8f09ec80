# Waits for a time.
name: nap
version: 1.0.0
input: {type: object, required: [for_ms], properties: {for_ms: {type: integer}}}
steps:
  - {id: nap, sleep: "${input.for_ms}"}
