# Workflows for the data of cluster format 5.
name: agent
version: 1.0.0
signals: {go: {}}
functions: {agent: {version: 1.0.0, uses: {signals: [go]}}}
steps:
  - {id: main, function: agent}
result: "${steps.main.output}"
---
name: render
version: 1.0.0
priority: 2
fairness_key: "${input.tenant}"
tasks: {render.page: {version: 1.0.0}}
steps:
  - {id: page, task: render.page}
---
name: chat
version: 1.0.0
signals: {ask: {}, go: {}}
tasks: {chat.answer: {version: 1.0.0}}
steps:
  - {id: end, await: {signal: go}}
handlers:
  event:
    ask:
      - {id: answer, task: chat.answer, reply_to: event}
---
name: parcel
version: 1.0.0
input: {type: object, properties: {zip: {type: string, pattern: "^(?!0)"}}}
tasks: {parcel.ship: {version: 1.0.0}}
steps:
  - {id: ship, task: parcel.ship, input: "${input.zip}"}
result: "${input.zip}"
---
name: delivery
version: 1.0.0
workflows: {parcel: {version: 1.0.0}}
steps:
  - {id: parcel, workflow: {name: parcel}, input: {zip: child}}
result: "${steps.parcel.output}"
---
name: reindex
version: 1.0.0
steps:
  - {id: name, compute: "execution.id"}
