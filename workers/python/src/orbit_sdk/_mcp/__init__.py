"""`orbit-mcp`, a server of the Model Context Protocol on standard input and output.

- `cli` reads the flags.
- `server` offers the tools that the flags and the token permit, and cuts long responses.
- `tool` is a tool's definition, and `schemas` checks and nests JSON Schemas.
- `workflows`, `reads` and `changes` have the tools.
"""
