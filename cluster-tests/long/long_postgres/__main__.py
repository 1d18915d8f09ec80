"""Runs the steps of ci/long/postgres, and writes their figures."""

from orbit_nodes.steps import Step, run_steps

from . import benchmark, transfers

STEPS: dict[str, Step] = {
    "transfers": transfers.under_faults,
    "without_blocked": transfers.without_blocked,
    "steps": benchmark.steps,
    "relay": benchmark.relay,
}

if __name__ == "__main__":
    run_steps("postgres", STEPS, "--transfers", "--rounds")
