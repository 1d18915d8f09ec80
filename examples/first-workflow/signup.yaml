name: signup
version: 1.0.0
stable_keys: true  # a start that is repeated with the same id creates no second account
input:
  type: object
  required: [email]
  properties: {email: {type: string}}
tasks:
  accounts.create: {version: 1.0.0}
  accounts.delete: {version: 1.0.0}
  mail.send: {version: 1.0.0}
signals:
  confirm: {}
steps:
  - id: account
    task: accounts.create
    input: {email: "${input.email}"}
    compensate: {task: accounts.delete, input: {email: "${input.email}"}}
  - id: welcome
    after: [account]
    task: mail.send
    input: {to: "${input.email}", account: "${steps.account.output.id}"}
    retry: {max_attempts: 3, initial_delay: 10s, jitter: 0}
  - id: confirmed
    after: [welcome]
    await: {signal: confirm, timeout: 2d}
result: {account: "${steps.account.output.id}"}
