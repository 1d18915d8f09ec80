name: age-check
version: 1.0.0
input:
  type: object
  required: [born, film]
  properties: {born: {type: integer}, film: {type: string}}
tasks:
  films.rating: {version: 1.0.0}
  tickets.sell: {version: 1.0.0}
steps:
  - {id: rating, task: films.rating, input: {film: "${input.film}"}}
  - id: too_young
    when: "2026 - input.born < steps.rating.output.age"
    fail:
      code: TOO_YOUNG
      message: "${input.film} needs an age of ${steps.rating.output.age}"
      details: {age: "${steps.rating.output.age}"}
  - {id: sell, after: [too_young], task: tickets.sell, input: {film: "${input.film}"}}
result: "${steps.sell.output}"
