name: follow-up
version: 1.0.0
input:
  type: object
  required: [order]
  properties: {order: {type: string}}
signals: {resolved: {type: object}}
steps:
  - id: support
    await: {signal: resolved, key: "${input.order}", timeout: 30d}
