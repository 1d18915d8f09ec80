name: chain
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
attributes: {n: {type: integer, value: input.n}}
tasks: {increment: {version: 1.0.0, input: {type: integer}, output: {type: integer}}}
steps:
  - {id: a, task: increment, input: "${input.n}"}
  - {id: b, task: increment, input: "${steps.a.output}"}
  - {id: c, task: increment, input: "${steps.b.output}"}
result: "${steps.c.output}"
---
name: retry
version: 1.0.0
tasks: {flaky: {version: 1.0.0}}
steps: [{id: a, task: flaky, input: 2, retry: {max_attempts: 3, initial_delay: 100ms}}]
result: "${steps.a.output}"
---
name: timer
version: 1.0.0
steps: [{id: a, sleep: 1s}]
result: "${steps.a.finished_at - steps.a.started_at >= 1000}"
---
name: timeout
version: 1.0.0
tasks: {slow: {version: 1.0.0}}
steps: [{id: a, task: slow, input: 1000, timeout: 1s, retry: {max_attempts: 1}}]
---
name: race
version: 1.0.0
steps: [{id: fast, sleep: 100ms}, {id: slow, sleep: 1d}]
done_when: "steps.fast.status == 'succeeded'"
result: "${input.n}"
---
name: gate
version: 1.0.0
attributes: {n: {type: integer, value: input.n}}
signals: {open: {type: integer}}
queries: {n: input.n, opened: steps.a.output}
steps: [{id: a, await: {signal: open, timeout: 1d}}]
result: "${steps.a.output}"
---
name: sender
version: 1.0.0
steps: [{id: a, signal: {execution: "${input.to}", name: open, payload: "${input.n}"}}]
---
name: keyed
version: 1.0.0
signals: {open: {type: integer}}
steps: [{id: a, await: {signal: open, key: "${execution.id}", timeout: 1d}}]
result: "${steps.a.output}"
---
name: parent
version: 1.0.0
workflows: {chain: {version: 1.0.0}}
steps: [{id: a, for: {each: range(2), as: i}, workflow: {name: chain}, input: {n: "${input.n + i}"}}]
result: "${steps.a.output}"
---
name: fan-out
version: 1.0.0
tasks: {increment: {version: 1.0.0}}
steps:
  - {id: a, for: {each: range(20), as: i, concurrency: 5}, task: increment, input: "${input.n + i}"}
  - {id: b, compute: "steps.a.output.map(x, x - input.n)"}
result: "${steps.b.output}"
---
name: saga
version: 1.0.0
tasks: {increment: {version: 1.0.0}}
steps:
  - {id: a, task: increment, input: 1, compensate: {task: increment, input: 1}}
  - {id: b, after: [a], task: increment, input: 2, compensate: {task: increment, input: 2}}
  - {id: c, after: [b], fail: {code: REFUSED}}
handlers:
  exit: [{id: report, task: increment, input: 3}]
---
name: repeat
version: 1.0.0
tasks: {increment: {version: 1.0.0}}
steps: [{id: a, task: increment, input: "${coalesce(previous, input.n)}", repeat: {until: iteration == 4, delay: 50ms}}]
result: "${steps.a.output}"
---
name: large
version: 1.0.0
tasks: {reverse: {version: 1.0.0}}
steps: [{id: a, task: reverse, input: "${input.text}"}]
result: "${steps.a.output}"
---
name: http
version: 1.0.0
steps:
  - id: a
    task: orbit.http.request
    input: {method: POST, url: "${input.url}", body: {n: "${input.n}"}}
result: "${steps.a.output.body.n}"
---
name: command
version: 1.0.0
tasks: {cat: {version: 1.0.0}}
steps: [{id: a, task: cat, input: "${input.n}"}]
result: "${steps.a.output}"
---
name: limited
version: 1.0.0
tasks: {increment.serial: {version: 1.0.0}, increment.paced: {version: 1.0.0}}
steps: [{id: a, for: {each: range(3), as: i}, task: "${input.task}", input: "${i}"}]
result: "${steps.a.output}"
---
name: exclusive
version: 1.0.0
steps: [{id: a, sleep: 300ms}]
result: ["${steps.a.started_at}", "${steps.a.finished_at}"]
---
name: deferred
version: 1.0.0
tasks: {deferred: {version: 1.0.0}}
steps: [{id: a, task: deferred, timeout: 1d}]
result: "${steps.a.output}"
---
name: slow
version: 1.0.0
tasks: {slow: {version: 1.0.0}}
steps: [{id: a, task: slow, input: 3, heartbeat_timeout: 1m}]
---
name: broken
version: 1.0.0
tasks: {flaky: {version: 1.0.0}}
steps: [{id: a, task: flaky, input: 1000, retry: {max_attempts: 1}}]
result: "${steps.a.output}"
---
name: versioned
version: 1.0.0
signals: {open: {}}
steps: [{id: a, await: {signal: open}}]
result: old
---
name: versioned
version: 2.0.0
signals: {open: {}}
steps: [{id: a, await: {signal: open}}]
result: new
---
# Adds up signals for the whole run. A zero ends it.
name: ledger
version: 1.0.0
signals: {add: {type: integer}}
queries: {total: input.total}
steps:
  - {id: a, await: {signal: add}}
  - {id: b, when: "steps.a.output != 0", continue_as_new: {input: {total: "${input.total + steps.a.output}"}}}
result: "${input.total}"
