# L10: a redrive that names a unit in back-off fires its retry at once.
name: retry-now
version: 1.0.0
tasks: {k.call: {version: 1.0.0}}
steps:
  - {id: a, task: k.call, retry: {max_attempts: 3, initial_delay: 1h, max_delay: 1d, jitter: 0}}
  - {id: b, task: k.call, retry: {max_attempts: 3, initial_delay: 1h, max_delay: 1d, jitter: 0}}
  - {id: c, task: k.call, retry: {max_attempts: 1}, on_failure: suspend}
  - {id: nap, sleep: 5m}
