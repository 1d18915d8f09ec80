name: exchange-rate
version: 1.0.0
input:
  type: object
  required: [currency]
  properties: {currency: {type: string}}
steps:
  - id: rate
    task: orbit.http.request
    input:
      method: GET
      url: "http://127.0.0.1:8099/v2/${urlEncode(input.currency)}"
      headers: {accept: application/json, authorization: {secret: rates-token}}
      accept: [404]
    timeout: 10s
    retry: {max_attempts: 5}
  - id: unknown
    when: "steps.rate.output.status == 404"
    fail: {code: NO_SUCH_CURRENCY, message: "${input.currency}"}
result: {rate: "${steps.rate.output.body.rate}"}
