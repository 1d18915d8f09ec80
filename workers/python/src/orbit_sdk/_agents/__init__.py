"""The parts that the adapters for agent frameworks share. They import no framework.

- `turns` gives model requests and tool calls their keys.
- `steps` runs them as steps.
- `records` is the recorded form of a tool's result, which compensations receive.
"""
