- name: with a score
  harmless: [credit.score]
  input: {customer: ann, car: van}
  mocks: {credit.score: {output: {score: 710}}, quotes.price: {output: {premium: 380}}}
  expect:
    status: completed
    output: {premium: 380, without_score: null}
    inputs: {quotes.price: [{car: van, score: 710, assumed: false}]}

- name: the bureau is down
  input: {customer: ann, car: van}
  mocks: {credit.score: {error: {code: BUREAU_DOWN}}, quotes.price: {output: {premium: 450}}}
  expect:
    status: completed
    output: {premium: 450, without_score: BUREAU_DOWN}
    calls: {credit.score: 2, mail.send: 1}
    includes: [StepFailed score BUREAU_DOWN handled=true, StepSucceeded price]
    inputs: {quotes.price: [{car: van, score: 500, assumed: true}]}

- name: the bureau times out
  input: {customer: ann, car: van}
  mocks: {credit.score: {never: true}, quotes.price: {output: {premium: 450}}}
  expect: {status: completed, output: {premium: 450, without_score: TIMEOUT}}

- name: without a price there is no quote
  input: {customer: ann, car: van}
  mocks: {quotes.price: {error: {code: NO_TARIFF, retryable: false}}}
  expect: {status: failed, error: NO_TARIFF, calls: {mail.send: 0}}
