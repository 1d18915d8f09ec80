//! Builds the preloaded library that seeds all randomness of a simulation.

use std::path::PathBuf;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=src/chance.c");
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default()).join("chance.so");
    let built =
        Command::new("cc").args(["-std=gnu23", "-O1", "-shared", "-fPIC", "-o"]).arg(&out).arg("src/chance.c").status();
    assert!(built.is_ok_and(|status| status.success()), "cannot compile src/chance.c; is a C compiler installed?");
    println!("cargo::rustc-env=ORBIT_CHANCE_LIBRARY={}", out.display());
}
