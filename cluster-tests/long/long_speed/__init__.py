"""The speed targets, measured against a baseline binary. Run it with ci/long/speed."""
