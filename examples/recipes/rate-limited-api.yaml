name: import-contacts
version: 1.0.0
input:
  type: object
  required: [contacts]
  properties: {contacts: {type: array}}
tasks:
  crm.upsert: {version: 1.0.0}
steps:
  - id: upsert
    for: {each: input.contacts, as: contact}
    task: crm.upsert
    input: "${contact}"
    timeout: 1m
    retry: {max_attempts: 10}
result: "${size(steps.upsert.output)}"
