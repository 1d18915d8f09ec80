name: new-colleague
version: 1.0.0
input:
  type: object
  required: [name]
  properties: {name: {type: string}}
tasks:
  accounts.create: {version: 1.0.0}
  laptops.order: {version: 1.0.0}
  mail.send: {version: 1.0.0}
steps:
  - id: welcome                        # runs last: depends on account and laptop
    after: [laptop]
    task: mail.send
    input: {to: "${steps.account.output.address}", text: "Welcome, ${input.name}!"}
  - id: account                        # no dependencies: starts immediately
    task: accounts.create
    input: {name: "${input.name}"}
  - id: laptop                         # no dependencies: runs concurrently with account
    task: laptops.order
    input: {for: "${input.name}"}
result: {address: "${steps.account.output.address}"}
