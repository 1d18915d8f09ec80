name: find-courier
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [parcel]
  properties: {parcel: {type: string}}
tasks:
  couriers.bike: {version: 1.0.0}
  couriers.van: {version: 1.0.0}
  couriers.call_off: {version: 1.0.0}
  labels.print: {version: 1.0.0}
steps:
  - id: found
    done_when: "steps.bike.status == 'succeeded' || steps.van.status == 'succeeded'"
    cancel_grace: 20s
    steps:
      - id: bike
        task: couriers.bike
        input: {parcel: "${input.parcel}"}
        on_failure: continue
        compensate: {task: couriers.call_off, input: {key: "${idempotency_key}"}, on_failure: suspend}
      - id: van
        task: couriers.van
        input: {parcel: "${input.parcel}"}
        on_failure: continue
        compensate: {task: couriers.call_off, input: {key: "${idempotency_key}"}, on_failure: suspend}
      - id: nobody
        when: "steps.bike.status == 'failed' && steps.van.status == 'failed'"
        fail: {code: NO_COURIER, message: "${steps.bike.error.code}, ${steps.van.error.code}"}
    result: "${steps.bike.status == 'succeeded' ? steps.bike.output : steps.van.output}"
  - {id: label, task: labels.print, input: {courier: "${steps.found.output.courier}"}}
result: "${steps.found.output}"
