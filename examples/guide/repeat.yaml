name: wait-for-stock
version: 1.0.0
input:
  type: object
  required: [sku]
  properties: {sku: {type: string}}
tasks:
  warehouse.count: {version: 1.0.0}
steps:
  - id: check
    task: warehouse.count
    input: {sku: "${input.sku}", check: "${iteration}"}
    repeat: {until: "output.count > 0", delay: 10s, multiplier: 2, max_delay: 1m, max: 5}
result: {count: "${steps.check.output.count}", checks: "${steps.check.iteration}"}
