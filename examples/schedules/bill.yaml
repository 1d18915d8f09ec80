name: bill
version: 1.0.0
steps:
  - {id: month, compute: "formatTime(execution.scheduled_at, '%B %Y', 'Europe/Berlin')"}
result: "Billed ${input.customer} for ${steps.month.output}"
