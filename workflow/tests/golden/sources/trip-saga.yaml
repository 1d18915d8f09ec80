name: book-trip
version: 1.0.0
tasks: {flight.reserve: {version: 1.0.0}, flight.cancel: {version: 1.0.0}, flight.confirm: {version: 1.0.0}, car.reserve: {version: 1.0.0}, car.cancel: {version: 1.0.0}, car.confirm: {version: 1.0.0}, pay.charge: {version: 1.0.0}, pay.refund: {version: 1.0.0}}
steps:
  - {id: flight, task: flight.reserve, compensate: {task: flight.cancel, input: {id: "${steps.flight.output.id}"}}}
  - {id: car, after: [flight], task: car.reserve, compensate: {task: car.cancel, input: {id: "${steps.car.output.id}"}}}
  - {id: payment, after: [car], task: pay.charge, timeout: 30s, compensate: {task: pay.refund, input: {charge: "${steps.payment.output.id}", trip: "${execution.id}"}}}
  - {id: confirm_flight, after: [payment], task: flight.confirm, input: {id: "${steps.flight.output.id}"}}
  - {id: confirm_car, after: [confirm_flight], task: car.confirm, input: {id: "${steps.car.output.id}"}}
result: {flight: "${steps.flight.output.id}", car: "${steps.car.output.id}"}
