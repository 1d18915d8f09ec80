# Workflows for the SDKs' tests of filters and of the change feed.
name: ticket
version: 1.0.0
attributes:
  team: {type: string, value: input.team}
  size: {type: integer, value: input.size}
signals: {close: {}}
steps: [{id: open, await: {signal: close}}]
---
name: payment
version: 1.0.0
expected_failures: [CARD_DECLINED]
steps: [{id: decline, fail: {code: CARD_DECLINED}}]
---
name: checkout
version: 1.0.0
steps: [{id: pay, workflow: {name: payment, version: 1.0.0}}]
