name: shop
tasks:
  payments.charge:
    version: 1.0.0
    input:
      title: Another name
      type: object
      required: [cents, country]
      additionalProperties: false
      properties:
        cents: { type: integer, minimum: 1 }
        country: { enum: [NO, SE] }
        title: { type: [string, "null"] }
        items: { type: array, items: { $ref: "#/$defs/item" } }
        pair: { type: array, prefixItems: [{ type: string }, { type: integer }], minItems: 2, items: false }
      $defs:
        item: { type: object, required: [sku], properties: { sku: { type: string }, part: { $ref: "#/$defs/item" } } }
    output: { type: object, required: [charge], properties: { note: { type: string } } }
  mail.send: { version: 1.0.0, input: { type: array, items: { type: string } }, output: {} }
  untyped: { version: 1.0.0 }
---
name: other
tasks:
  mail.send:
    version: 2.0.0
    input: { type: object, properties: { item: { $ref: "#/$defs/item" } }, $defs: { item: { type: integer } } }
    output: true
