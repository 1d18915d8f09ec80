"""Support for the tests of the agent adapters.

- `provider` is a scripted model provider, and the services that the tools call.
- `travel` has the tools and the worker that each Python adapter's agent uses.
- `pydantic_agent` and `openai_agent` are those agents.
- `programs` runs the agent of any adapter.
"""
