name: purchase
version: 1.0.0
input:
  type: object
  required: [requester, manager]
  properties: {requester: {type: string}, manager: {type: string}}
attributes:
  requester: {type: string, value: "input.requester"}
  assignee: {type: string, mutable: true}
expected_failures: [REFUSED]
signals:
  decide:
    type: object
    required: [by, approved]
    properties: {by: {type: string}, approved: {type: boolean}}
steps:
  - id: approvals
    for: {each: "[input.manager, 'finance']", as: approver, concurrency: 1}
    steps:
      - {id: assign, set_attributes: {assignee: "${approver}"}}
      - {id: decision, after: [assign], await: {signal: decide, where: "payload.by == approver"}}
      - {id: refused, when: "!steps.decision.output.approved", fail: {code: REFUSED}}
handlers:
  exit:
    - {id: unassign, set_attributes: {assignee: null}}
