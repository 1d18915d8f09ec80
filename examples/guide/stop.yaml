name: build-house
version: 1.0.0
timeout: 400d
retention: 3650d
cancel_grace: 7d
tasks:
  ground.dig: {version: 1.0.0}
  ground.fill: {version: 1.0.0}
  walls.build: {version: 1.0.0}
  walls.tear_down: {version: 1.0.0}
steps:
  - id: dig
    task: ground.dig
    compensate: {task: ground.fill, input: {key: "${idempotency_key}"}}
  - id: walls
    after: [dig]
    task: walls.build
    compensate: {task: walls.tear_down, input: {key: "${idempotency_key}", unknown: "${unknown}"}}
