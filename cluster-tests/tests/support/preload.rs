//! C libraries that tests load into a node with `LD_PRELOAD`.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Compiles `support/<name>.c` into `dir`, and returns the library's path.
pub fn compile(name: &str, dir: &Path) -> PathBuf {
    let source = format!("{}/tests/support/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let library = dir.join(format!("{name}.so"));
    let built =
        Command::new("cc").args(["-std=gnu23", "-O1", "-shared", "-fPIC", "-o"]).arg(&library).arg(&source).status();
    assert!(built.unwrap().success(), "{source} does not compile");
    library
}
