# Goes on in new runs.
name: rounds
version: 1.0.0
input: {type: object, required: [left], properties: {left: {type: integer}}}
tasks: {op: {version: 1.0.0}}
steps:
  - {id: op, task: op, input: {left: "${input.left}"}}
  - {id: again, after: [op], when: "input.left > 1", continue_as_new: {input: {left: "${input.left - 1}"}}}
result: "${input.left}"
