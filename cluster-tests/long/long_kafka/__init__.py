"""The long suite `kafka`: intake and output under faults, the throughput of intake, and the feed's delay."""
