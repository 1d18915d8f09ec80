# A delivery that keeps failing waits for an operator instead of ending the workflow.
# Expected, the endpoint is down for 3 attempts: StepSuspended deliver, the execution stays running and prepare is
# not undone.
# Expected, an operator cancels: deliver is cancelled, prepare is compensated, WorkflowCancelled.
name: webhook
version: 1.0.0
tasks: {hooks.prepare: {version: 1.0.0}, hooks.forget: {version: 1.0.0}, hooks.deliver: {version: 1.0.0}}
steps:
  # orbit: allow (`output` is null after an unknown outcome)
  - {id: prepare, task: hooks.prepare, compensate: {task: hooks.forget, input: {call: "${output.id}"}}}
  - id: deliver
    task: hooks.deliver
    input: {call: "${steps.prepare.output.id}"}
    retry: {max_attempts: 3, initial_delay: 60s}
    on_failure: [{when: "error.code == 'GONE'", then: continue}, {then: suspend}]
result: {delivered: "${steps.deliver.status == 'succeeded'}"}
