name: saga
version: 1.0.0
tasks: {work: {version: 1.0.0}}
workflows: {parcel: {version: 1.0.0}}
signals: {go: {}}
steps:
  - {id: reserve, for: {each: "[1, 2]"}, task: work, compensate: {task: work}}
  - {id: charge, after: [reserve], task: work, retry: {max_attempts: 2, initial_delay: 20ms}}
  - {id: approval, after: [charge], await: {signal: go}}
  - {id: ship, after: [approval], workflow: {name: parcel}}
  - {id: confirm, after: [ship], fail: {code: REJECTED}}
handlers:
  failure:
    - {id: apologize, compute: "1"}
---
name: parcel
version: 1.0.0
workflows: {label: {version: 1.0.0}}
steps: [{id: print, workflow: {name: label}}]
---
name: label
version: 1.0.0
steps: [{id: dry, sleep: 20ms}]
