name: charging-station
version: 1.0.0
input: {type: object, required: [event, station], properties: {event: {type: string}, station: {type: string}, card: {type: string}}}
tasks: {session.find: {version: 1.0.0}, slot.acquire: {version: 1.0.0}, slot.lock: {version: 1.0.0}, slot.unlock: {version: 1.0.0}, session.start: {version: 1.0.0}, session.end: {version: 1.0.0}, session.pay: {version: 1.0.0}, led.set: {version: 1.0.0}, support.call: {version: 1.0.0}}
steps:
  - {id: bad_event, when: "!(input.event in ['card-scanned', 'faulted'])", fail: {code: UNSUPPORTED_EVENT, message: "${input.event}"}}
  - id: scanned
    after: [bad_event]
    when: "input.event == 'card-scanned'"
    steps:
      - {id: find, task: session.find, input: {card: "${input.card}"}, on_failure: [{when: "error.code == 'NOT_FOUND'", then: continue}]}
      - id: end
        when: "steps.find.output != null"
        steps:
          - {id: stop, task: session.end, input: {session: "${steps.find.output.id}"}}
          - {id: pay, after: [stop], task: session.pay, input: {session: "${steps.find.output.id}"}}
          - {id: unlock, after: [pay], task: slot.unlock, input: {slot: "${steps.find.output.slot}"}}
          - {id: white, after: [unlock], task: led.set, input: {color: white}}
        result: white
      - {id: slot, when: "steps.find.status == 'failed'", task: slot.acquire, input: {station: "${input.station}"}, on_failure: [{when: "error.code == 'SLOT_TAKEN'", then: continue}]}
      - {id: red, when: "steps.slot.status == 'failed'", task: led.set, input: {color: red}}
      - id: begin
        when: "steps.slot.status == 'succeeded'"
        steps:
          - {id: blue, task: led.set, input: {color: blue}}
          - {id: lock, after: [blue], task: slot.lock, input: {slot: "${steps.slot.output.number}"}, compensate: {task: slot.unlock, input: {slot: "${steps.slot.output.number}"}}}
          - {id: go, after: [lock], task: session.start, input: {card: "${input.card}", slot: "${steps.slot.output.number}"}}
        result: blue
    result: "${coalesce(steps.end.output, steps.begin.output, 'red')}"
  - {id: fault, after: [bad_event], when: "input.event == 'faulted'", task: support.call, input: {station: "${input.station}"}}
result: {led: "${steps.scanned.output}"}
