"""Compares the public Rust API with the snapshot of the released one, in `ci/rust-api/`."""
