//! The first commands of a new user: `orbit new`, the help, and `orbit dev` on a terminal.

use std::fs;

use crate::fake;
use crate::process::{NodeProcess, orbit, run};

#[test]
fn new_project_has_workflows_that_pass_their_cases() {
    let place = tempfile::tempdir().unwrap();
    for language in ["python", "TypeScript", "go", "java", "rust"] {
        let project = place.path().join("my projects").join(language);
        let printed = run(orbit().arg("new").arg(&project).args(["--language", language])).unwrap();
        assert!(printed.contains(&format!("cd '{}'\n  export ORBIT_SOURCE=", project.display())), "{printed}");
        let tested = run(orbit().args(["test", "workflows/signup.test.yaml"]).current_dir(&project)).unwrap();
        assert!(tested.contains("6 passed"), "{tested}");
        let readme = fs::read_to_string(project.join("README.md")).unwrap();
        assert!(readme.starts_with(&format!("# {}\n", language.to_lowercase())), "{readme}");
        for file in readme.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()) {
            assert!(project.join(file).exists(), "{file}");
        }
    }
}

#[test]
fn new_writes_nothing_if_a_file_exists_or_the_name_is_invalid() {
    let place = tempfile::tempdir().unwrap();
    let new = |name: &str| fake::run(orbit().args(["new", name, "--language", "go"]).current_dir(place.path()));
    let shop = place.path().join("shop");
    fs::create_dir(&shop).unwrap();
    fs::write(shop.join("go.mod"), "mine").unwrap();
    let (_, error, code) = new("shop");
    assert!(code == 2 && error.contains("shop/go.mod exists, so nothing was written"), "{error}");
    assert_eq!(fs::read_to_string(shop.join("go.mod")).unwrap(), "mine");
    assert_eq!(shop.read_dir().unwrap().count(), 1);
    for name in ["my shop", "7shop", "a\"b", "é", "/", &"a".repeat(65)] {
        let (_, error, code) = new(name);
        assert!(code == 2 && error.contains("invalid project name"), "{name}: {error}");
    }
    assert_eq!(place.path().read_dir().unwrap().count(), 1);
}

#[test]
fn help_omits_container_hooks_and_most_settings_of_dev() {
    let overview = run(orbit().arg("--help")).unwrap();
    assert!(overview.contains("\n  new  ") && !overview.contains("pre-stop"), "{overview}");
    let dev = run(orbit().args(["dev", "--help"])).unwrap();
    assert!(dev.contains("--watch") && dev.contains("--data-dir") && !dev.contains("--peer-listen"), "{dev}");
}

#[test]
fn unknown_command_is_offered_only_a_close_spelling() {
    let error = |word| run(orbit().arg(word)).unwrap_err();
    assert!(error("generate").contains("`orbit new"), "{}", error("generate"));
    assert!(error("delte").contains("'delete'"), "{}", error("delte"));
    assert!(!error("delegate-to").contains("'delete'"), "{}", error("delegate-to"));
}

#[test]
fn dev_on_a_terminal_logs_requests_and_explains_a_timeout() {
    let mut node = NodeProcess::new();
    let mut command = node.command("dev", "");
    command.env("ORBIT_FORCE_TTY", "1");
    let banner = node.start_with_banner(command);
    assert!(!banner.contains("metrics"), "{banner}");
    node.deploy(
        "{name: w, version: 1.0.0, signals: {confirm: {}}, steps: [{id: a, await: {signal: confirm, timeout: 1ms}}]}",
    );
    let plain = |line| run(node.client(line).env("ORBIT_FORCE_TTY", "1")).unwrap_or_else(|error| error);
    for line in ["start w --id ann --wait", "show ann", "history ann"] {
        let printed = plain(line);
        assert!(printed.contains("timed out waiting for the signal confirm"), "{printed}");
        assert!(!printed.contains("no confirm"), "{printed}");
    }
    assert!(node.cli("show ann").unwrap().contains("AWAIT_TIMEOUT no confirm"));
    node.wait_for_log("start execution=\"ann\"");
    let log = node.log();
    assert!(log.lines().filter(|line| line.contains("INFO")).all(|line| line.contains("orbit::activity")), "{log}");
}
