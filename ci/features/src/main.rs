//! Empty. Cargo requires a target in every package, but only the manifest of this one matters.

fn main() {}
