name: product-page
version: 1.0.0
input:
  type: object
  required: [product]
  properties: {product: {type: string}, patience: {type: string, default: 2s}}
tasks:
  texts.write: {version: 1.0.0}
  reviews.collect: {version: 1.0.0}
steps:
  - id: text                           # required: all attempts must fit in the deadline
    task: texts.write
    input: {product: "${input.product}"}
    retry: {max_attempts: 10, initial_delay: 5s}
    deadline: 30s
  - id: extras                         # optional: use the results that arrive in time
    deadline: "${input.patience}"
    on_deadline: continue
    steps:
      - {id: stars, task: reviews.collect, input: {product: "${input.product}", what: stars}}
      - {id: quotes, task: reviews.collect, input: {product: "${input.product}", what: quotes}}
    result: {stars: "${steps.stars.output}", quotes: "${coalesce(steps.quotes.output, [])}"}
result: {text: "${steps.text.output}", extras: "${steps.extras.output}"}
