name: chat
version: 1.0.0
tasks:
  model.answer: {version: 1.0.0}
signals:
  say: {type: string}
  ping: {}
steps:
  - id: turn
    repeat: {until: "output == 'bye'"}
    steps:
      - {id: message, await: {signal: say}}
      - {id: answer, task: model.answer, input: {text: "${steps.message.output}"}, reply_to: message}
    result: ${steps.message.output}
handlers:
  event:
    ping: [{id: pong, compute: "'pong'", reply_to: event}]
