name: contracts
version: 1.0.0
input: {type: object, properties: {n: {default: 1}, r: {default: {ok: true}}}}
output: {type: object, required: [ok]}
tasks:
  t.make: {version: 1.0.0, output: {type: object, required: [id], properties: {id: {type: integer}}}}
  t.use: {version: 1.0.0, input: {type: object, required: [n], properties: {n: {type: integer}}}}
  t.drop: {version: 1.0.0, input: {type: object, required: [id], properties: {id: {type: integer}}}}
steps:
  - {id: make, task: t.make, compensate: {task: t.drop, input: {id: "${output.id}"}}}
  - {id: use, after: [make], task: t.use, input: {n: "${input.n}"}}
result: "${input.r}"
