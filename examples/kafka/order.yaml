name: order
version: 1.0.0
input:
  type: object
  required: [id, cents]
  properties: {id: {type: string}, cents: {type: integer}}
signals: {shipped: {type: object}}
steps:
  - id: shipment
    await: {signal: shipped, key: "${input.id}", timeout: 7d}
result: {cents: "${input.cents}", carrier: "${steps.shipment.output.carrier}"}
