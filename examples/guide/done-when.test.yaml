- name: a cache hit stops the count
  harmless: [cache.get, warehouse.count]
  input: {sku: lamp}
  mocks: {cache.get: {output: {count: 4}}, warehouse.count: {after: 1h, output: {count: 5}}}
  expect: {status: completed, output: {count: 4}, includes: [StepClosing (workflow) done, StepCancelled counted], ends_by: 1s}

- name: a cache miss waits for the count
  input: {sku: lamp}
  mocks: {warehouse.count: {after: 1h, output: {count: 5}}}
  expect: {status: completed, output: {count: 5}, not_before: 1h}

- name: the cache is down
  input: {sku: lamp}
  mocks: {cache.get: {error: {code: DOWN}}, warehouse.count: {output: {count: 5}}}
  expect: {status: completed, output: {count: 5}}
