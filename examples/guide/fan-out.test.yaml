- name: three chapters, two at a time
  input: {chapters: [one, two, three]}
  mocks:
    texts.translate:
      - {when: "input.number == 1", after: 3h, output: un}
      - {when: "input.number == 2", after: 1h, output: deux}
      - {after: 1h, output: trois}
    books.bind: {output: "${input.chapters.join(' ')}"}
  expect:
    status: completed
    output: un deux trois
    includes: [StepFanOut translate 3 items, "StepScheduled translate[0]", "StepScheduled translate[1]", "StepSucceeded translate[1]",
      "StepScheduled translate[2]", "StepSucceeded translate[0]", StepSucceeded translate]
    ends_by: 181m

- name: an empty list succeeds
  input: {chapters: []}
  mocks: {books.bind: {output: "${input.chapters}"}}
  expect: {status: completed, output: []}

- name: one fails, the others are stopped
  input: {chapters: [one, two, three]}
  mocks: {texts.translate: [{when: "input.number == 2", error: {code: UNREADABLE, retryable: false}}, {after: 1h, output: ok}]}
  expect: {status: failed, error: UNREADABLE, includes: ["StepFailed translate[1] UNREADABLE", "StepCancelled translate[0]"], calls: {texts.translate: 2}}
