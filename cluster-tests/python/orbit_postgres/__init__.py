"""Real PostgreSQL, relays and workers for cluster-tests/postgres and the long suite `postgres`.

- `servers`: PostgreSQL and PgBouncer on loopback.
- `programs`: the relay, and each SDK's fixture.
- `bank`: transfers under faults, and the audit of their effects.
"""
