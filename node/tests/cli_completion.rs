//! Shell completion, through the bash script.

use std::net::TcpListener;
use std::process::Command;

use crate::cli_habits::ORDER;
use crate::fake::{Fake, ok, refusal, run};
use crate::process::{NodeProcess, eventually};

/// A bash script that calls the registered completion function in the way that bash does, breaking the last word at `:`
/// and `=`.
const DRIVER: &str = r#"
source <("$ORBIT" completion bash)
read -r _ _ function _ < <(complete -p orbit)
COMP_POINT=${#COMP_LINE}
"$function" "$ORBIT" "${COMP_LINE##*[ :=]}"
echo -n "${COMPREPLY[*]}"
"#;

/// The candidates for a line, separated by spaces.
fn complete(node: &NodeProcess, line: &str) -> String {
    let mut bash = Command::new("bash");
    bash.args(["--norc", "-c", DRIVER]).current_dir(&node.dir).env_clear().env("ORBIT", env!("CARGO_BIN_EXE_orbit"));
    let (out, err, code) = run(bash.env("COMP_LINE", line).env("ORBIT_ADDRESS", node.http.to_string()));
    assert_eq!((err.as_str(), code), ("", 0), "{line}");
    out
}

/// Asserts that completing `line` gives `expected`. It retries on an empty result, because completion can time out on a
/// busy machine.
fn assert_completes(node: &NodeProcess, line: &str, expected: &str) {
    assert_eq!(eventually(line, || Some(complete(node, line)).filter(|out| !out.is_empty())), expected, "{line}");
}

#[test]
fn commands_options_files_and_statuses_are_completed_without_a_node() {
    let node = NodeProcess::new();
    node.write("order.yaml", ORDER);
    for (line, expected) in [
        ("orbit dep", "deploy"),
        ("orbit -o json cluster dr", "drain"),
        ("orbit list --atte", "--attention"),
        ("orbit list -o ", "table json yaml"),
        ("orbit deploy ", "order.yaml"),
        ("orbit apply -f o", "order.yaml"),
        ("orbit dev --tls-cert o", "order.yaml"),
        ("orbit start order --input @o", "@order.yaml"),
        ("orbit get executions --status c", "completed cancelled continued"),
        ("orbit list --status=running,p", "running,paused"),
        ("orbit show ", ""),
    ] {
        assert_eq!(complete(&node, line), expected, "{line}");
    }
}

#[test]
fn workflow_names_and_execution_ids_are_completed_from_the_node() {
    let node = NodeProcess::dev("");
    node.deploy(ORDER);
    for line in ["start order --id a:1", "start order --id a:2", "start order --id b", "pause a:2", "cancel b --force"]
    {
        node.cli(line).unwrap();
    }
    for (line, expected) in [
        ("orbit start ", "order"),
        ("orbit list --workflow o", "order"),
        ("orbit show ", "a:1 a:2 b"),
        ("orbit logs a:", "1 2"),
        ("orbit cancel --force ", "a:1 a:2"),
        ("orbit signal ", "a:1 a:2"),
        ("orbit resume ", "a:2"),
        ("orbit migrate ", "a:1 a:2"),
        ("orbit migrate a:1 --to ", "1.0.0"),
        ("orbit withdraw ", "order"),
        ("orbit diff order ", "1.0.0"),
    ] {
        assert_completes(&node, line, expected);
    }
    assert_eq!(complete(&node, "orbit signal a:1 "), "");
}

#[test]
fn completion_uses_options_already_typed_and_omits_names_with_special_characters() {
    let workflow = |name| format!(r#"{{"name":"{name}","version":"1","definition_hash":"h","steps":[],"tasks":[]}}"#);
    let server = Fake::new(move |_| ok(&format!(r#"{{"workflows":[{},{}]}}"#, workflow("pay"), workflow("a b;c"))));
    let node = NodeProcess::new();
    assert_completes(&node, &format!("orbit --address http://{} start --wait --token 't' ", server.address), "pay");
    assert_eq!(server.seen()[0].authorization, "Bearer t");
}

#[test]
fn completion_offers_nothing_if_the_node_refuses_or_hangs() {
    let refusing = Fake::new(|_| refusal(401, "UNAUTHENTICATED", "no token"));
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    for address in [refusing.address, hanging.local_addr().unwrap()] {
        let line = format!("orbit --address {address} show ");
        let node = NodeProcess::new();
        assert_eq!(run(node.client("__complete").arg(line)), (String::new(), String::new(), 0));
    }
}
