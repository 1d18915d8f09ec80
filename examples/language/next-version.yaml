# L10: a subscription moves to the latest version at its next run.
name: next-version
version: 1.0.0
tasks: {billing.charge: {version: 1.0.0}}
steps:
  - {id: charge, task: billing.charge, input: {cents: "${input.cents * 100}"}}
  - {id: month, after: [charge], sleep: 30d}
  - {id: again, after: [month], continue_as_new: {input: "${input}", version: latest}}
---
name: next-version
version: 1.0.1
tasks: {billing.charge: {version: 1.0.0}}
steps:
  - {id: charge, task: billing.charge, input: {cents: "${input.cents}"}}
  - {id: month, after: [charge], sleep: 30d}
  - {id: again, after: [month], continue_as_new: {input: "${input}", version: latest}}
