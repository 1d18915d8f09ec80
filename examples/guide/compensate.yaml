name: rent-a-car
version: 1.0.0
input:
  type: object
  required: [car, cents]
  properties: {car: {type: string}, cents: {type: integer}}
tasks:
  cars.reserve: {version: 1.0.0}
  cars.release: {version: 1.0.0}
  payments.hold: {version: 1.0.0}
  payments.free: {version: 1.0.0}
  keys.hand_out: {version: 1.0.0}
  keys.take_back: {version: 1.0.0}
steps:
  - id: reserve
    task: cars.reserve
    input: {car: "${input.car}"}
    compensate: {task: cars.release, input: {car: "${input.car}", key: "${idempotency_key}"}}
  - id: hold
    after: [reserve]
    task: payments.hold
    input: {cents: "${input.cents}"}
    timeout: 20s
    retry: {max_attempts: 1}
    compensate:
      task: payments.free
      input: {hold: "${output.hold}", key: "${idempotency_key}", unknown: "${unknown}"}
      retry: {max_attempts: 20, initial_delay: 1s, max_delay: 10m}
      on_failure: suspend
  - id: keys
    after: [hold]
    task: keys.hand_out
    input: {car: "${input.car}"}
    compensate: {task: keys.take_back, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {hold: "${steps.hold.output.hold}"}
