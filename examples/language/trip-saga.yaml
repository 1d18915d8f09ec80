# A saga: each step says how it is undone, and what may have happened is undone first.
# Expected, all well: flight, car, payment, two confirmations; completed.
# Expected, confirm_car fails for good: refund, cancel car, cancel flight one by one; failed with CAR_GONE,
# compensation completed.
# Expected, payment times out on its last attempt: its outcome is unknown, so the refund runs first.
name: book-trip
version: 1.0.0
tasks: {flight.reserve: {version: 1.0.0}, flight.cancel: {version: 1.0.0}, flight.confirm: {version: 1.0.0}, car.reserve: {version: 1.0.0}, car.cancel: {version: 1.0.0}, car.confirm: {version: 1.0.0}, pay.charge: {version: 1.0.0}, pay.refund: {version: 1.0.0}}
steps:
  - {id: flight, task: flight.reserve, compensate: {task: flight.cancel, input: {request: "${idempotency_key}"}}}
  - {id: car, after: [flight], task: car.reserve, compensate: {task: car.cancel, input: {request: "${idempotency_key}"}}}
  - {id: payment, after: [car], task: pay.charge, timeout: 30s, compensate: {task: pay.refund, input: {charge: "${idempotency_key}", trip: "${execution.id}"}}}
  - {id: confirm_flight, after: [payment], task: flight.confirm, input: {id: "${steps.flight.output.id}"}}
  - {id: confirm_car, after: [confirm_flight], task: car.confirm, input: {id: "${steps.car.output.id}"}}
result: {flight: "${steps.flight.output.id}", car: "${steps.car.output.id}"}
