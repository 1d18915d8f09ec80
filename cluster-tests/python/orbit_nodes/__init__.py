"""Starts real nodes for the Python tests and the long suites. Put `cluster-tests/python` on PYTHONPATH.

- `process`: child processes, ports, and the flags and readiness of a node.
- `sandbox`: nodes for pytest, with a clean environment and a client that returns every response.
- `measured`: nodes for the long suites, with measurements and a client that raises on an error response.
- `relay`: a process of `orbit-relay`.
- `rates`: the ratio of two rates.
- `steps`: the command line of a long suite.
"""
