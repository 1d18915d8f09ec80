//! Builds the web UI with npm, and lists its files for `lib.rs`.
//!
//! `ORBIT_BUNDLE_DIR` names a bundle that is already built. If npm is missing or fails, the crate embeds a page that
//! says how to get the UI. With `ORBIT_BUNDLE_REQUIRED` set, the build fails instead.

use std::error::Error;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const LOCK_FILE: &str = "package-lock.json";
/// The inputs of the bundle, relative to `ui/`.
const SOURCES: &[&str] =
    &[".npmrc", "index.html", "package.json", LOCK_FILE, "public", "src", "tsconfig.json", "vite.config.ts"];

fn main() -> Result<()> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let bundle = match variable("ORBIT_BUNDLE_DIR") {
        Some(directory) => watch(directory.into()),
        None => build(&out.join("ui")).or_else(fall_back)?,
    };
    if !bundle.join("index.html").is_file() {
        return Err(format!("{} is not a bundle of the web UI: it has no index.html", bundle.display()).into());
    }
    let bundle = bundle.canonicalize()?;
    let mut entries = Vec::new();
    for file in files(&bundle)? {
        let name = file.strip_prefix(&bundle)?.to_string_lossy();
        entries.push(format!("({name:?}, include_bytes!({:?}))", file.to_string_lossy()));
    }
    Ok(fs::write(out.join("files.rs"), format!("[{}]", entries.join(",")))?)
}

fn variable(name: &str) -> Option<OsString> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var_os(name).filter(|value| !value.is_empty())
}

fn watch(path: PathBuf) -> PathBuf {
    println!("cargo::rerun-if-changed={}", path.display());
    path
}

fn fall_back(error: Box<dyn Error>) -> Result<PathBuf> {
    if variable("ORBIT_BUNDLE_REQUIRED").is_some() {
        return Err(error);
    }
    println!("cargo::warning=building without the web UI, which needs Node.js 26 or later: {error}");
    Ok(watch("fallback".into()))
}

/// Builds a copy of the sources in `work`, because a build script must not write to the source tree.
fn build(work: &Path) -> Result<PathBuf> {
    let root = Path::new("..");
    for source in SOURCES {
        if work.join(source).is_dir() {
            fs::remove_dir_all(work.join(source))?;
        }
        for file in files(&watch(root.join(source)))? {
            let copy = work.join(file.strip_prefix(root)?);
            fs::create_dir_all(copy.parent().unwrap_or(work))?;
            fs::write(copy, fs::read(file)?)?;
        }
    }
    let (lock, installed) = (fs::read(work.join(LOCK_FILE))?, work.join("node_modules/.installed"));
    if fs::read(&installed).ok().as_ref() != Some(&lock) {
        npm(work, &["ci", "--omit=dev", "--prefer-offline"])?;
        fs::write(installed, lock)?;
    }
    npm(work, &["run", "build"])?;
    Ok(work.join("dist"))
}

fn npm(directory: &Path, arguments: &[&str]) -> Result<()> {
    let status = Command::new("npm").args(arguments).current_dir(directory).env("NODE_ENV", "production").status();
    if status.map_err(|error| format!("cannot run npm: {error}"))?.success() {
        return Ok(());
    }
    Err(format!("`npm {}` failed in {}", arguments.join(" "), directory.display()).into())
}

/// The files at or below `path`, sorted.
fn files(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        found.extend(files(&entry?.path())?);
    }
    found.sort();
    Ok(found)
}
