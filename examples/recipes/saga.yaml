name: book-conference
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [day, guests]
  properties: {day: {type: string}, guests: {type: integer}}
tasks:
  venue.book: {version: 1.0.0}
  venue.cancel: {version: 1.0.0}
  catering.order: {version: 1.0.0}
  catering.cancel: {version: 1.0.0}
  speakers.invite: {version: 1.0.0}
  speakers.disinvite: {version: 1.0.0}
  website.announce: {version: 1.0.0}
  website.retract: {version: 1.0.0}
  mail.send: {version: 1.0.0}
steps:
  - id: venue
    task: venue.book
    input: {day: "${input.day}", guests: "${input.guests}"}
    timeout: 5m
    compensate:
      task: venue.cancel
      input: {key: "${idempotency_key}", booking: "${output.booking}"}
      retry: {max_attempts: 10, initial_delay: 10s, max_delay: 1h}
      on_failure: suspend
  - id: catering
    after: [venue]
    task: catering.order
    input: {day: "${input.day}", meals: "${input.guests}"}
    compensate: {task: catering.cancel, input: {key: "${idempotency_key}"}}
  - id: speakers
    after: [venue]
    task: speakers.invite
    input: {room: "${steps.venue.output.room}"}
    compensate: {task: speakers.disinvite, input: {key: "${idempotency_key}"}}
  - id: announce
    after: [catering, speakers]
    task: website.announce
    input: {day: "${input.day}"}
    compensate: {task: website.retract, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {room: "${steps.venue.output.room}"}
handlers:
  failure:
    - {id: apologise, task: mail.send, input: {text: "No conference on ${input.day}: ${failure.message}"}}
