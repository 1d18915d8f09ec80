name: agent
version: 1.0.0
input:
  type: object
  required: [prompt]
  properties: {prompt: {type: string}}
tasks:
  model.reply: {version: 1.0.0}
  tools.call: {version: 1.0.0}
signals:
  verdict:
    type: object
    required: [call, approved]
    properties: {call: {type: string}, approved: {type: boolean}}
queries:
  progress: >-
    {'turn': steps.turn.current_iteration,
     'calls_done': steps.calls.succeeded,
     'calls': steps.calls.total,
     'awaiting_approval': steps.approval.instances.filter(a, a.status == 'running').map(a, a.item)}
steps:
  - id: turn
    repeat: {until: output.done, max: 20}
    steps:
      - {id: messages, compute: "coalesce(previous.messages, [{'role': 'user', 'text': input.prompt}])"}
      - {id: model, task: model.reply, input: "${steps.messages.output}", heartbeat_timeout: 30s}
      - id: calls
        for: {each: steps.model.output.calls, as: call}
        steps:
          - id: approval
            when: "!(call.tool in ['find_order', 'track_parcel'])" # Only these tools change nothing.
            await: {signal: verdict, where: payload.call == call.id, timeout: 1d, on_timeout: continue}
          - id: tool
            when: steps.approval.status == 'skipped' || steps.approval.output.approved == true
            task: tools.call
            input: "${call}"
        result:
          role: tool
          call: "${call.id}"
          text: "${steps.tool.status == 'skipped' ? 'denied' : steps.tool.output}"
    result:
      messages: "${steps.messages.output + [steps.model.output] + steps.calls.output}"
      done: "${size(steps.model.output.calls) == 0}"
      text: "${steps.model.output.text}"
result: {answer: "${steps.turn.output.text}"}
