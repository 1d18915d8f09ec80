# For the SDKs' tests of replies and corrections.
name: divide
version: 1.0.0
signals: {open: {}, by: {type: integer}}
steps:
  - {id: open, await: {signal: open}}
  - {id: by, await: {signal: by}}
  - {id: quotient, compute: "steps.open.output == null ? 0 : input.n / steps.by.output", reply_to: by}
---
name: invert
version: 1.0.0
steps: [{id: quotient, compute: "100 / input.n"}]
result: "${steps.quotient.output}"
