//! Runs a test in a child process with 2 GiB of address space and one minute of CPU time.

use std::process::Command;
use std::{env, thread};

const IN_CHILD: &str = "ORBIT_TEST_UNDER_CAP";

/// Reruns the calling test under the limits. Call this from the test's own thread, whose name identifies the test.
#[allow(clippy::disallowed_methods, clippy::disallowed_types)] // the bans keep the engine pure, not its tests
pub fn under_memory_cap(test: impl FnOnce()) {
    if env::var_os(IN_CHILD).is_some() {
        return test();
    }
    let output = Command::new("sh")
        .args(["-c", r#"ulimit -v 2097152 && ulimit -t 60 && exec "$0" --exact "$1" --nocapture"#])
        .arg(env::current_exe().unwrap())
        .arg(thread::current().name().unwrap())
        .env(IN_CHILD, "1")
        .output()
        .unwrap();
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success() && stdout.contains("1 passed"), "{}\n{stdout}\n{stderr}", output.status);
}
