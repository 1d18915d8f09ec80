"""Durable functions, as specified in docs/function-protocol.md. The modules, in reading order:

- `targets`, `definition`, `options`, `context` and `step` are the API.
- `loop`, `journal`, `replay` and `blocks` run the code against recorded results, without I/O.
- `activation` exchanges one function's updates with the node, and `runner` holds all activations of a worker.
- `hints`, `lint`, `schema` and `document` inspect the code.
- `history`, `check`, `stdio` and `cli` are the `orbit-functions` command, and `cases` runs it from a test.
"""
