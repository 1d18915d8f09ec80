- name: the query shows the call that awaits approval
  input: {prompt: Where is my lamp?}
  mocks:
    model.reply:
      - {times: 1, output: {calls: [{id: c1, tool: find_order}]}}
      - {times: 1, output: {calls: [{id: c2, tool: track_parcel}, {id: c3, tool: refund}]}}
      - {output: {text: Refunded., calls: []}}
  queries:
    - {at: 1m, name: progress, value: {turn: 2, calls_done: 1, calls: 2, awaiting_approval: [{id: c3, tool: refund}]}}
  signals: [{at: 1h, name: verdict, payload: {call: c3, approved: true}}]
  expect: {status: completed, output: {answer: Refunded.}, calls: {tools.call: 3}}

- name: the model learns that a call was denied
  input: {prompt: Where is my lamp?}
  mocks:
    model.reply:
      - {times: 1, output: {calls: [{id: c1, tool: refund}]}}
      - {output: {text: "${input[2].text}", calls: []}}
  signals: [{at: 1h, name: verdict, payload: {call: c1, approved: false}}]
  expect: {status: completed, output: {answer: denied}, calls: {tools.call: 0}}

- name: a call without its own approval is denied after a day
  input: {prompt: Where is my lamp?}
  mocks:
    model.reply:
      - {times: 1, output: {calls: [{id: c1, tool: refund}]}}
      - {output: {text: Sorry., calls: []}}
  signals: [{at: 1h, name: verdict, payload: {call: c9, approved: true}}]
  expect: {status: completed, not_before: 1d, calls: {tools.call: 0}}

- name: a model that never stops reaches the limit
  input: {prompt: Where is my lamp?}
  mocks: {model.reply: {output: {calls: [{id: c1, tool: find_order}]}}}
  expect: {status: failed, error: REPEAT_LIMIT, calls: {model.reply: 20}}
