"""The long suite `kafka`: intake under faults, and its throughput."""
