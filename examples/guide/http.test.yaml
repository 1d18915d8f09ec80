- name: the API returns a rate
  input: {currency: SEK}
  mocks: {orbit.http.request: {output: {status: 200, headers: {}, body: {rate: 11.2}}}}
  expect: {status: completed, output: {rate: 11.2}}

- name: a 503 is retried
  input: {currency: SEK}
  mocks: {orbit.http.request: [{times: 2, error: {code: HTTP_ERROR, details: {status: 503}}}, {output: {status: 200, body: {rate: 11.2}}}]}
  expect: {status: completed, output: {rate: 11.2}, calls: {orbit.http.request: 3}}

- name: no such currency
  input: {currency: XYZ}
  mocks: {orbit.http.request: {output: {status: 404, headers: {}, body: null}}}
  expect: {status: failed, error: NO_SUCH_CURRENCY}
