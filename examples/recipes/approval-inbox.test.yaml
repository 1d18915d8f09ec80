- name: the manager's approval passes the request to finance
  input: {requester: ann, manager: eve}
  signals: [{at: 1h, name: decide, payload: {by: eve, approved: true}}]
  expect: {status: running, attributes: {assignee: finance}}

- name: an approved request is in no inbox
  input: {requester: ann, manager: eve}
  signals:
    - {at: 1h, name: decide, payload: {by: eve, approved: true}}
    - {at: 2h, name: decide, payload: {by: finance, approved: true}}
  expect: {status: completed, attributes: {assignee: null}}

- name: a refused request is in no inbox
  input: {requester: ann, manager: eve}
  signals: [{at: 1h, name: decide, payload: {by: eve, approved: false}}]
  expect: {status: failed, error: REFUSED, attributes: {assignee: null}}
