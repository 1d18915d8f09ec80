name: parking-ticket
version: 1.0.0
check_formats: true
input:
  type: object
  required: [car, until]
  properties: {car: {type: string}, until: {type: string, format: date-time}}
tasks:
  sms.send: {version: 1.0.0}
steps:
  - {id: end, sleep_until: "${input.until}"}
  - {id: over, after: [end], task: sms.send, input: {to: "${input.car}", text: Your parking time is over.}}
  - {id: grace_period, after: [over], sleep: 15m}
  - {id: fined, after: [grace_period], task: sms.send, input: {to: "${input.car}", text: You have been fined.}}
