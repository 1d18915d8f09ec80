"""The benchmark of durable functions. Run it with ci/long/functions."""
