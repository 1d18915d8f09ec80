//! Embeds the commit hash in a release build that is made in a git checkout.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let version = env!("CARGO_PKG_VERSION");
    // Embed the hash only in release builds. Otherwise test builds would be recompiled after every commit.
    let release = std::env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_none();
    let commit = if release { git(&["rev-parse", "--short=12", "HEAD"]) } else { None };
    let Some(commit) = commit else {
        println!("cargo::rustc-env=ORBIT_VERSION={version}");
        return;
    };
    println!("cargo::rustc-env=ORBIT_VERSION={version} ({commit})");
    // Rebuild when HEAD or its reflog changes; the reflog grows with every commit and checkout. Skip a missing file,
    // because Cargo would then rebuild every time.
    for file in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", file]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
}

/// Runs git and returns its output. Returns `None` outside a checkout or if git is not installed.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
