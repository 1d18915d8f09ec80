"""Measures what it costs to build and test Orbit, and guards the size of its crates.

    parts      the times of a run of ci/run-parts, and the estimate of its rest
    units      the time per compiled unit, from Cargo's reports
    sizes      the product's crates, their size, and its growth
    suite      `make long PART=build`
    record     docs/runs/build.json

It uses only the standard library, because it runs before any tool is installed.
"""
