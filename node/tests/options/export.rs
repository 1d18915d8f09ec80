//! `orbit export`.

use std::os::unix::fs::MetadataExt;

use super::*;
use crate::fake::{Fake, refusal};

#[test]
fn export_writes_each_finished_run_once_in_the_format_of_replay() {
    let job = document("job", "attributes: {who: {type: string, value: input.who}}\nsteps: [{id: work, task: t}]");
    let endless = "steps: [{id: wait, await: {signal: go}}, {id: next, after: [wait], continue_as_new: {input: {}}}]";
    let shop = Shop::new(&[&job, &document("endless", endless)]);
    for (id, who) in [("-A:1", "ann"), ("b", "bob")] {
        shop.post("executions", json!({"workflow": "job", "execution_id": id, "input": {"who": who, "iban": "DE89"}}));
        shop.fail("work");
    }
    shop.start("endless", "e");
    shop.post("executions/e/signals/go", json!({}));
    eventually("the second run", || (shop.state("e")["run"] == 2).then_some(()));
    let root = tempfile::tempdir().unwrap();
    let export = |to: &str, flags: &str| {
        let report = shop.node.cli(&format!("export --to {}/{to} {flags} --output json", root.path().display()));
        pick(&serde_json::from_str(&report.unwrap()).unwrap(), "exported existing changed")
    };
    let files = |to: &str| root.path().join(to).read_dir().unwrap().map(|entry| entry.unwrap().path());

    assert_eq!(export("all", "--finished-since 2200-01-01T00:00:00Z"), json!([0, 0, 0]));
    assert_eq!(export("all", "--finished-since 25h"), json!([3, 0, 0]));
    shop.run("redrive b");
    shop.succeed("work");
    assert_eq!(export("all", "--finished-since 25h"), json!([1, 2, 0]));
    assert_eq!(files("all").map(|file| shop.run(&format!("replay {}", file.display()))).collect::<Vec<_>>(), [""; 4]);
    assert_eq!(export("all", "--workflow endless"), json!([0, 1, 0]));

    let has_iban = || files("ann").any(|file| std::fs::read_to_string(file).unwrap().contains("DE89"));
    assert_eq!(export("ann", "--attr who=ann --omit-payloads"), json!([1, 0, 0]));
    assert!(!has_iban());
    let replay = format!("replay {}", files("ann").next().unwrap().display());
    assert_says(shop.node.cli(&replay).unwrap_err(), "without --omit-payloads");
    assert_eq!(export("ann", "--attr who=ann"), json!([1, 0, 0]));
    assert!(has_iban());
    assert_says(
        shop.node.cli(&format!("export --to {}", shop.node.write("file", "").display())).unwrap_err(),
        "cannot write",
    );
}

#[test]
fn export_without_payloads_has_no_excerpt_or_label_of_a_functions_step() {
    let shop = Shop::new(&[&document("w", "functions: {f: {version: 1.0.0}}\nsteps: [{id: main, function: f}]")]);
    let contracts = json!([{"task_name": "f()", "contract_version": "1.0.0"}]);
    let worker = shop.post("workers/register", json!({"worker_id": "f", "runtime": "test", "contracts": contracts}));
    let shop = Shop { session: worker["worker_session_id"].clone(), ..shop };
    shop.start("w", "o");
    let add =
        json!({"action": "add", "step": "main.v@k1", "spec": {"kind": "value", "excerpt": "DE89"}, "label": "DE89"});
    shop.post("tasks/update-function", json!({"token": shop.poll()["token"], "entries": [add]}));
    for command in ["units o", "history o"] {
        assert_says(crate::process::run(&mut shop.node.client(command)).unwrap(), r#"key "DE89""#);
    }
    shop.run("cancel o --force");
    let folder = tempfile::tempdir().unwrap();
    shop.run(&format!("export --omit-payloads --to {}", folder.path().display()));
    let file = std::fs::read_dir(&folder).unwrap().next().unwrap().unwrap();
    let text = std::fs::read_to_string(file.path()).unwrap();
    assert!(text.contains("StepAdded") && !text.contains("DE89"), "{text}");
}

#[test]
fn export_and_activity_say_that_a_node_is_too_old() {
    let folder = tempfile::tempdir().unwrap();
    let export = ["export", "--to", folder.path().to_str().unwrap()];
    for (command, parameter) in [(&export[..], "finished_since"), (&["activity", "w"], "period")] {
        let message = format!("unknown query parameter `{parameter}`; expected `form`");
        assert_says(Fake::new(move |_| refusal(400, "INVALID_REQUEST", &message)).orbit(command).1, "too old");
    }
}

#[test]
fn other_users_cannot_read_exports_and_backups() {
    let mut node = NodeProcess::dev("--backup-target=backups");
    node.deploy("{name: w, version: 1.0.0, steps: [{id: a, compute: '1'}]}");
    for command in ["start w --wait", "export --to exports/new", "backup create"] {
        node.cli(command).unwrap();
    }
    node.stop();
    let mut paths = vec![node.dir.path().join("exports"), node.dir.path().join("backups")];
    while let Some(path) = paths.pop() {
        assert_eq!(path.metadata().unwrap().mode() & 0o707, if path.is_dir() { 0o700 } else { 0o600 }, "{path:?}");
        paths.extend(path.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()));
    }
}
