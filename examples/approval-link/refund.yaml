name: refund
version: 1.0.0
input:
  type: object
  required: [cents, approver]
  properties: {cents: {type: integer, minimum: 1}, approver: {type: string}}
tasks:
  approval.request:
    version: 1.0.0
    output: {type: object, required: [approved], properties: {approved: {type: boolean}}}
  refunds.pay: {version: 1.0.0}
steps:
  - id: approval
    task: approval.request
    input: {to: "${input.approver}", question: "Refund ${input.cents} cents?"}
    timeout: 3d # The link expires with its attempt,
    retry: {max_attempts: 2} # and the next attempt sends a new one.
  - {id: pay, when: steps.approval.output.approved, task: refunds.pay, input: {cents: "${input.cents}"}}
result: {refunded: "${steps.pay.status == 'succeeded'}"}
