name: rental-document
version: 1.0.0
stable_keys: true
input: {type: string}
tasks:
  deposits.hold: {version: 1.0.0}
  deposits.release: {version: 1.0.0}
  cars.reserve: {version: 1.0.0}
  cars.unreserve: {version: 1.0.0}
signals:
  reviewed: {type: boolean}
steps:
  - id: hold
    task: deposits.hold
    input: "${input}"
    timeout: 30s
    compensate: {task: deposits.release, input: {idempotency_key: "${idempotency_key}"}}
  - id: review
    after: [hold]
    await: {signal: reviewed, timeout: 3d}
  - id: rejected
    when: "!steps.review.output"
    fail: {code: REJECTED}
  - id: reserve
    after: [rejected]
    task: cars.reserve
    input: "${input}"
    timeout: 30s
    compensate: {task: cars.unreserve, input: {idempotency_key: "${idempotency_key}"}}
result: "${steps.reserve.output}"
