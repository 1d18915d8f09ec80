"""The soak test of docs/internals/soak.md. Run it with ci/long/soak.

Modules in reading order: verdict, journal, services, worker, cluster, operation, workloads, operator_workloads, load,
faults, sampling, final_checks.
"""
