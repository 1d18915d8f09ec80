"""Runs the steps of ci/long/kafka, and writes their figures."""

from orbit_nodes.steps import Step, run_steps

from . import delay, faults, throughput

STEPS: dict[str, Step] = {"faults": faults.run, "throughput": throughput.run, "delay": delay.run}

if __name__ == "__main__":
    run_steps("kafka", STEPS, "--records", "--rounds")
