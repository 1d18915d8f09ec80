"""The long suite `postgres`: transfers under faults, and the cost of the wrappers and the relay."""
