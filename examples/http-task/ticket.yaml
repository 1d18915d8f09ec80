name: ticket
version: 1.0.0
steps:
  - id: open
    task: orbit.http.request
    input:
      method: POST
      url: http://127.0.0.1:8099/tickets
      body: {title: "${input.title}"}
    retry: {max_attempts: 5, initial_delay: 100ms}
result: {status: "${steps.open.output.status}", ticket: "${steps.open.output.body}"}
