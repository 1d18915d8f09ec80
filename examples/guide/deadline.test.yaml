- name: everything arrives in time
  harmless: [reviews.collect]
  input: {product: lamp}
  mocks: {texts.write: {output: Bright.}, reviews.collect: [{when: "input.what == 'stars'", output: 4}, {output: [Good!]}]}
  expect: {status: completed, output: {text: Bright., extras: {stars: 4, quotes: [Good!]}}}

- name: the quotes are late
  input: {product: lamp}
  mocks: {texts.write: {output: Bright.}, reviews.collect: [{when: "input.what == 'stars'", output: 4}, {never: true}]}
  expect:
    status: completed
    output: {text: Bright., extras: {stars: 4, quotes: []}}
    includes: [StepClosing extras deadline, StepCancelled extras.quotes, StepSucceeded extras]
    not_before: 2s
    ends_by: 3s

- name: the text misses its deadline
  input: {product: lamp}
  mocks: {texts.write: {error: {code: MUSE_AWAY}}}
  expect: {status: failed, error: DEADLINE_EXCEEDED, includes: [StepClosing text deadline_failed], ends_by: 31s}
