"""Orbit beside Restate and Temporal. Run it with ci/long/peers; docs/peers.md has the method."""
