name: ship-parcels
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [parcels]
  properties: {parcels: {type: array, items: {type: object}}}
tasks:
  warehouse.pick: {version: 1.0.0}
  warehouse.put_back: {version: 1.0.0}
  warehouse.pack: {version: 1.0.0}
  carrier.book: {version: 1.0.0}
  carrier.cancel: {version: 1.0.0}
steps:
  - id: parcels
    for: {each: input.parcels, as: parcel, concurrency: 5, max_failures: all}
    retry: {max_attempts: 2, initial_delay: 1m, non_retryable: [SOLD_OUT]}
    steps:
      - id: pick
        task: warehouse.pick
        input: {parcel: "${parcel.id}", items: "${parcel.items}"}
        compensate: {task: warehouse.put_back, input: {parcel: "${parcel.id}", key: "${idempotency_key}"}}
      - {id: pack, after: [pick], task: warehouse.pack, input: {parcel: "${parcel.id}"}}
      - id: book
        task: carrier.book
        input: {parcel: "${parcel.id}", grams: "${steps.pack.output.grams}"}
        compensate: {task: carrier.cancel, input: {key: "${idempotency_key}"}, on_failure: suspend}
    result: {parcel: "${parcel.id}", tracking: "${steps.book.output.tracking}"}
result:
  shipped: "${steps.parcels.output.filter(p, p != null)}"
  open: "${steps.parcels.units.filter(u, u.status != 'succeeded').map(u, input.parcels[u.index].id)}"
