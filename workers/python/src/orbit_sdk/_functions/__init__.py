"""Durable functions, as specified in docs/function-protocol.md. The modules, in reading order:

- `targets`, `definition`, `options`, `body_types`, `context` and `step` are the API.
- `loop`, `task`, `journal`, `replay`, `waiting`, `results` and `blocks` run the code against recorded results,
  without I/O.
- `resume` begins a replay, after the trials in `block_trial` and `trials`.
- `pending_signals` tracks the signals of background code. When a scope ends, `unused_signals` decides which had no
  effect, by replaying the `step_log` in a `signal_trial`.
- `unread`, `losers`, `listeners`, `unfinished`, `signals`, `gate`, `background`, `defaults`, `captured`,
  `outer_writes`, `ordered_set` and `unwinding` each keep one kind of ordinary code from going wrong.
- `activation` exchanges one function's updates with the node, and `runner` holds all activations of a worker.
- `hints`, `lint`, `schema` and `document` inspect the code.
- `history`, `check`, `stdio` and `cli` are the `orbit-functions` command, and `cases` runs it from a test.
"""
