- name: each contact is sent once
  input: {contacts: [{id: 1}, {id: 2}, {id: 3}]}
  expect: {status: completed, output: 3, calls: {crm.upsert: 3}}

- name: a refused call waits as long as the API asks
  input: {contacts: [{id: 1}, {id: 2}]}
  mocks:
    crm.upsert:
      - {times: 1, error: {code: EXIT_1, retry_after: 2m}}
      - {output: null}
  expect: {status: completed, output: 2, calls: {crm.upsert: 3}, not_before: 2m, ends_by: 3m}
