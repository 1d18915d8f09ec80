name: nightly-export
version: 1.0.0
tasks:
  warehouse.export: {version: 1.0.0}
steps:
  - id: export
    task: warehouse.export
    timeout: 2h                        # limit for one attempt, measured from dispatch
    queue_timeout: 15m                 # maximum wait for a free worker
    heartbeat_timeout: 1m              # maximum time between task heartbeats
    retry:
      max_attempts: 5
      initial_delay: 10s
      multiplier: 3
      max_delay: 1m
      jitter: 0
      non_retryable: [NO_SUCH_TABLE]
result: "${steps.export.output}"
