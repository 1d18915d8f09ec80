//! `orbit dev --watch`, judged by what a plain start runs.

use serde_json::{Value, json};

use crate::fake::run;
use crate::process::NodeProcess;

/// Each uses another way to pin its child.
const TOP: &str = "name: top
version: 1.0.0
workflows: {middle: {version: 1.0.0}}
steps: [{id: call, workflow: {name: middle}}]
result: ${steps.call.output}
";
const MIDDLE: &str = "name: middle
version: 1.0.0
steps:
  - id: block
    steps: [{id: call, workflow: {name: leaf, version: 1.0.0}, input: {workflow: {name: leaf, version: 1.0.0}}}]
    result: ${steps.call.output}
result: ${steps.block.output}
";

fn leaf(version: &str, word: &str) -> String {
    format!(
        "name: leaf\nversion: {version}\nsteps: [{{id: a, sleep: 1}}]\nresult: {word} ${{input.workflow.version}}\n"
    )
}

fn watching() -> NodeProcess {
    let mut node = NodeProcess::new();
    node.write("a.yaml", TOP);
    node.write("b.YML", format!("\u{feff}{}", MIDDLE.replace('\n', "\r\n")));
    node.write("c.yaml", leaf("1.0.0", "first"));
    node.write("package.json", "{}");
    node.start("dev", "--watch=.");
    node.wait_for_log("deployed top 1.0.0");
    node
}

fn result(node: &NodeProcess, options: &str) -> Value {
    let state: Value = serde_json::from_str(&node.cli(&format!("start top --wait -o json{options}")).unwrap()).unwrap();
    state["output"].clone()
}

#[test]
fn saved_child_reaches_its_ancestors_and_a_broken_save_does_not() {
    let mut node = watching();
    node.write("c.yaml", leaf("1.0.0", "second"));
    node.wait_for_log("deployed top 1.0.1");
    assert_eq!(result(&node, ""), json!("second 1.0.0"));
    assert_eq!(result(&node, " --version 1.0.0"), json!("first 1.0.0"));
    node.write("c.yaml", leaf("1.0.0", "third").replace("sleep", "slep"));
    node.wait_for_log("c.yaml:3:");
    assert_eq!(result(&node, ""), json!("second 1.0.0"));

    node.stop();
    node.write("d.yaml", TOP.replace("top", "last"));
    node.start("dev", "--watch=.");
    node.wait_for_log("deployed last 1.0.0");
    assert!(!node.log().contains("1.0.2\n") && !node.log().contains("package.json"), "{}", node.log());
    node.write("c.yaml", leaf("1.0.0", "first"));
    node.wait_for_log("deployed top 1.0.2");
    assert_eq!(result(&node, ""), json!("first 1.0.0"));
    assert_eq!(std::fs::read_to_string(node.dir.path().join("a.yaml")).unwrap(), TOP);
}

#[test]
fn pin_to_an_older_file_stays_and_a_refused_file_blocks_no_other() {
    let node = watching();
    node.write("0.yaml", TOP.replace("top", "orphan").replace("middle", "missing"));
    node.wait_for_log("0.yaml: not deployed: CHILD_NOT_REGISTERED");
    node.write("d.yaml", leaf("2.0.0", "newer"));
    node.wait_for_log("deployed leaf 2.0.0");
    node.write("a.yaml", TOP.replace("result: ", "result: still "));
    node.wait_for_log("deployed top 1.0.1");
    assert_eq!(result(&node, ""), json!("still first 1.0.0"));
}

#[test]
fn missing_directory_is_refused() {
    let node = NodeProcess::new();
    let (_, error, code) = run(&mut node.command("dev", "--watch=nowhere"));
    assert!(code == 2 && error.contains("--watch needs a directory"), "{error}");
}

#[test]
fn linked_folder_is_watched_even_if_it_links_back() {
    let node = watching();
    let linked = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(node.dir.path(), linked.path().join("back")).unwrap();
    std::os::unix::fs::symlink(linked.path(), node.dir.path().join("shared")).unwrap();
    std::fs::write(linked.path().join("d.yaml"), TOP.replace("top", "linked")).unwrap();
    node.wait_for_log("deployed linked 1.0.0");
    assert!(!node.log().contains("not deployed"), "{}", node.log());
    drop(linked);
    node.wait_for_log("shared: not watched");
}
