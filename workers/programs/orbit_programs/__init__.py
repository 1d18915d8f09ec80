"""Tests the SDKs' durable functions with generated programs. docs/internals/generated-programs.md has an overview.

In reading order:

- `program` is the language, `generator` makes a program from a seed, and `edits` changes one.
- `interpreter` says what a run must do, and `properties` compares that with an `observation` of its `history`.
- `order` is the property that signals reach the code in the order of their arrival.
- `languages` turns programs into source code, which `simulated_host` or `node_host` runs.
- `runner` ties those together, with `shrinker`.
"""
