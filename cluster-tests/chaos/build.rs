//! Builds the library that is preloaded into each node to skew its clock and fail its syncs.

use std::path::PathBuf;
use std::process::Command;

const SOURCES: [&str; 2] = ["../tests/support/wrong_clock.c", "src/nemesis/failing_sync.c"];

fn main() {
    for source in SOURCES {
        println!("cargo::rerun-if-changed={source}");
    }
    let library = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default()).join("faults.so");
    let status =
        Command::new("cc").args(["-std=gnu23", "-O1", "-shared", "-fPIC", "-o"]).arg(&library).args(SOURCES).status();
    assert!(status.is_ok_and(|status| status.success()), "cannot compile {SOURCES:?}; is a C compiler installed?");
    println!("cargo::rustc-env=ORBIT_FAULT_LIBRARY={}", library.display());
}
