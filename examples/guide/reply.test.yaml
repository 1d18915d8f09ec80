- name: each message gets its own reply
  harmless: [model.answer]
  mocks:
    model.answer: {output: "re: ${input.text}"}
  signals: [{at: 1s, name: ping}, {at: 2s, name: say, payload: hello}, {at: 2s, name: say, payload: bye}]
  expect:
    status: completed
    events_like:
      - {type: StepSucceeded, reply_to: "on:event:ping@6", output: pong}
      - {type: StepSucceeded, reply_to: "turn#1.message", output: "re: hello"}
      - {type: StepSucceeded, reply_to: "turn#2.message", output: "re: bye"}
