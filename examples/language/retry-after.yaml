# L3: a worker's failure can request a minimum delay before the next attempt.
name: retry-after
version: 1.0.0
tasks: {k.call: {version: 1.0.0}}
steps:
  - id: a
    task: k.call
    retry: {max_attempts: 3, initial_delay: 10s, max_delay: 10s, jitter: 0}
    on_failure: continue
result: {error: "${steps.a.status == 'failed' ? steps.a.error.details : null}"}
