//! The CLI accepts the options, command spellings and ways of asking for help that users know from `kubectl` and `gh`.

use serde_json::{Value, json};

use crate::fake::{Fake, ok, refusal, run};
use crate::process::{NodeProcess, eventually, orbit};

/// A workflow whose task no worker serves, so its executions stay stuck.
pub const ORDER: &str = "{name: order, version: 1.0.0, tasks: {pay: {version: 1.0.0}}, steps: [{id: pay, task: pay}]}";

/// Runs `orbit` with no environment.
fn offline(line: &str) -> (String, String, i32) {
    run(orbit().args(line.split_whitespace()))
}

fn against(server: &Fake, line: &str) -> (String, String, i32) {
    server.orbit(&line.split_whitespace().collect::<Vec<_>>())
}

#[test]
fn examples_in_the_help_text_work_when_run_in_order() {
    let node = NodeProcess::dev("");
    node.write("order.yaml", ORDER);
    let (help, ..) = offline("--help");
    let examples = help.split_once("Examples:\n").unwrap().1.lines().map_while(|line| line.strip_prefix("  orbit "));
    let examples = examples.map(|line| line.split('#').next().unwrap().trim().replace('\'', ""));
    let (mut id, mut transcript) = (String::new(), String::new());
    for example in examples.filter(|example| example != "dev") {
        let out = node.cli(&example.replace("ID", &id)).unwrap();
        if let Some(started) = out.strip_suffix(" started\n") {
            started.clone_into(&mut id);
        }
        transcript += &out;
    }
    for expected in [&format!("{id}  order 1.0.0  RUNNING"), "waits for pay SCHEDULED", "BACKLOG"] {
        assert!(transcript.contains(expected), "{expected} in {transcript}");
    }
    eventually("the cancellation", || node.cli(&format!("show {id}")).ok().filter(|out| out.contains(": CANCELLED")));
}

#[test]
fn kubectl_and_gh_aliases_match_their_commands() {
    let node = NodeProcess::dev("");
    node.write("order.yaml", ORDER);
    assert!(node.cli("apply -f order.yaml").unwrap().contains("registered"));
    assert_eq!(node.cli("workflow run order --id a").unwrap(), "a started\n");
    node.cli("run cancel a --force").unwrap();
    for (guess, command) in [
        ("check --filename=order.yaml -o yaml", "check order.yaml --output yaml"),
        ("get executions -o wide", "list"),
        ("run list", "list"),
        ("get workflows -ojson", "workflows --output json"),
        ("get execution a", "show a"),
        ("-o yaml get a", "show a --output yaml"),
        ("describe a", "show a"),
        ("logs a", "history a"),
    ] {
        assert_eq!(node.cli(guess).unwrap(), node.cli(command).unwrap(), "{guess}");
    }
    assert_eq!(node.cli("logs -f a").unwrap_err(), node.cli("watch a").unwrap_err());
}

#[test]
fn unsupported_spellings_suggest_the_right_command() {
    for (guess, tip) in [
        ("get", "takes executions, workflows"),
        ("create -f order.yaml", "`orbit deploy FILE`"),
        ("run order", "`orbit start NAME`"),
        ("-o json terminate a", "`orbit cancel ID`"),
        ("list --json", "`-o json`"),
        ("stuck", "`orbit list --stuck`"),
        ("start -f order.yaml", "`--input @FILE`"),
        ("apply -f order.yaml --dry-run", "`orbit check FILE`"),
        ("delete -f order.yaml", "workflows cannot be deleted"),
        ("list -L 2", "`--limit`"),
        ("cancel a -f", "`--force`"),
        ("cancel --all", "`--filter workflow=order`"),
        ("get executions -n default", "no namespaces"),
    ] {
        let (out, err, code) = offline(guess);
        assert!(out.is_empty() && code == 2 && err.contains(tip), "{guess}: {err}");
    }
    assert!(!offline("cluster status").1.contains("orbit list"));
}

#[test]
fn tips_for_a_stuck_execution_point_to_the_missing_worker() {
    let node = NodeProcess::dev("");
    node.deploy(ORDER);
    node.deploy(&ORDER.replace("order,", "other, input: {type: object, required: [n]},").replace("pay", "ship"));
    node.cli("start order --id order-1").unwrap();
    node.cli(r#"start other --input {"n":1}"#).unwrap();
    let cli = |line: &str| run(&mut node.client(line));

    let (out, err, code) = cli("show order-1");
    assert!(code == 0 && !out.contains("tip"), "{out}");
    assert_eq!(err, "tip: no worker is connected for the task pay 1.0.0; `orbit queues` shows its backlog\n");
    assert_eq!(cli("show order-1 -o json").1, "");
    for (line, hint) in [
        ("list --attention", "`orbit queues`"),
        ("list --status Stuck", "`orbit list --stuck`"),
        ("show order", "use the full id"),
        ("start other", "--input @FILE"),
    ] {
        assert!(cli(line).1.contains(hint), "{line}: {:?}", cli(line));
    }
    assert!(!cli("start other --input {}").1.contains("--input"));
    node.cli("pause order-1").unwrap();
    assert_eq!(cli("show order-1").1, "");
}

#[test]
fn command_with_several_execution_ids_acts_on_each() {
    let node = NodeProcess::dev("");
    node.deploy(ORDER);
    for id in ["a", "b", "order"] {
        node.cli(&format!("start order --id {id}")).unwrap();
    }
    let cli = |line: &str| run(&mut node.client(line));
    assert_eq!(node.cli("pause a b").unwrap().matches(" PAUSED").count(), 2);
    assert_eq!(node.cli("resume executions a b").unwrap(), "a RUNNING\nb RUNNING\n");

    assert!(cli("delete a b").1.contains("\nerror: EXECUTION_RUNNING: b: "));
    let (out, err, code) = cli("cancel --force a missing b order");
    assert_eq!((out.as_str(), code), ("a CANCELLED\nb CANCELLED\norder CANCELLED\n", 1));
    assert!(err.starts_with("error: NOT_FOUND: there is no execution missing") && err.lines().count() == 1, "{err}");

    assert_eq!(cli("delete workflow order").2, 2);
    assert_eq!(node.cli("delete a b").unwrap(), "a deleted\nb deleted\n");
    assert_eq!(ids(&serde_json::from_str(&node.cli("list -o json").unwrap()).unwrap()), ["order"]);
}

#[test]
fn command_with_several_ids_prints_one_result_each_and_stops_at_an_unanswered_request() {
    let server = Fake::new(|seen| match seen.path.split('/').nth(3) {
        Some("refused") => refusal(404, "NOT_FOUND", "no"),
        Some("lost") => None,
        Some("leaderless") => refusal(503, "NO_LEADER", "no"),
        id => ok(&json!({"execution_id": id}).to_string()),
    });
    let (out, _, code) = against(&server, "cancel a refused b -o json");
    let values: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((values.len(), &values[1]["error"]["code"], code), (3, &json!("NOT_FOUND"), 1));
    assert_eq!(against(&server, "cancel a b -o yaml").0, "---\nexecution_id: a\n---\nexecution_id: b\n");

    let (_, err, code) = against(&server, "cancel lost c d --retry-for 0");
    assert!(code == 3 && err.contains("skipped 2 executions, starting at c"), "{err}");
    assert!(server.seen().pop().unwrap().path.contains("lost"));
    assert!(against(&server, "cancel leaderless c --retry-for 0").1.contains("skipped 1 execution, starting at c"));
}

#[test]
fn global_options_go_before_or_after_the_command() {
    let server = Fake::new(|_| ok(r#"{"moves":[],"held":[]}"#));
    let options = format!("--address {} --token=t -o yaml --retry-for 0", server.address);
    for line in ["OPTIONS cluster plan", "cluster OPTIONS plan", "cluster plan OPTIONS"] {
        assert_eq!(
            offline(&line.replace("OPTIONS", &options)),
            ("moves: []\nheld: []\n".to_owned(), String::new(), 0),
            "{line}"
        );
        assert_eq!(server.seen().pop().unwrap().authorization, "Bearer t");
    }
    let (_, err, code) = offline("--token t token new");
    assert!(code == 2 && err.contains("unexpected argument '--token'"), "{err}");
    assert_eq!(offline("-o json").2, 2);
    let (_, err, code) = run(orbit().args(["token", "new"]).env("ORBIT_CLIENT_CERT", "without-a-key"));
    assert_eq!((err.as_str(), code), ("", 0));
}

#[test]
fn version_includes_the_node_if_it_responds() {
    let own = offline("--version").0;
    let server = Fake::new(|_| ok(r#"{"runtime_version":"9.9.9"}"#));
    assert_eq!(against(&server, "version --client"), (own.clone(), String::new(), 0));
    assert!(server.seen().is_empty());
    assert_eq!(against(&server, "version"), (format!("{own}node 9.9.9\n"), String::new(), 0));
    let versions: Value = serde_json::from_str(&against(&server, "version -o json").0).unwrap();
    assert_eq!(versions, json!({"client": own.trim().strip_prefix("orbit "), "node": "9.9.9"}));
    let (out, err, code) = against(&Fake::new(|_| None), "version");
    assert!(out == own && code == 0 && err.contains("UNREACHABLE"), "{err}");
    let address = crate::process::free_address();
    let note = format!("note: no node is reachable at http://{address}, so only this program's version is shown\n");
    assert_eq!(offline(&format!("version --address {address}")), (own, note, 0));
}

#[test]
fn membership_commands_also_work_as_cluster_subcommands() {
    for command in ["init", "join --seed a:1", "leave --node 2", "drain"] {
        let server = Fake::new(|_| refusal(400, "INVALID_REQUEST", "no"));
        assert_eq!(against(&server, &format!("cluster {command}")), against(&server, command));
        let requests: Vec<_> = server.seen().into_iter().filter(|seen| seen.method == "POST").collect();
        let [nested, plain] = &requests[..] else { panic!("{requests:?}") };
        assert_eq!((&nested.path, &nested.body), (&plain.path, &plain.body));
    }
}

#[test]
fn help_is_wrapped_and_lists_every_command() {
    let help = |line: &str, columns: usize| run(orbit().args(line.split(' ')).env("COLUMNS", columns.to_string())).0;
    for line in ["--help", "list --help", "cancel -h", "dev --help", "cluster --help", "worker exec --help"] {
        let widest = |columns| help(line, columns).lines().map(|line| line.chars().count()).max().unwrap();
        assert!(widest(80) <= 80 && widest(200) > 80, "{}", help(line, 80));
    }
    let (overview, commands) = (help("--help", 80), run(orbit().args(["__complete", "orbit "])).0);
    assert!(commands.lines().count() > 30, "{commands}");
    let is_listed = |(name, _): &(&str, &str)| !["help", "pre-stop", "kubernetes-zone"].contains(name);
    for (command, _) in commands.lines().filter_map(|line| line.split_once('\t')).filter(is_listed) {
        assert_eq!(overview.matches(&format!("\n  {command}  ")).count(), 1, "{command} in {overview}");
    }
}

fn ids(page: &Value) -> Vec<String> {
    let executions = page["executions"].as_array().unwrap().iter();
    executions.map(|execution| execution["execution_id"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn list_with_several_statuses_returns_one_merged_list() {
    let node = NodeProcess::dev("");
    node.deploy(ORDER);
    for (id, action) in ["", "pause", "cancel --force", "pause", "", "", "cancel --force", "pause"].iter().enumerate() {
        node.cli(&format!("start order --id e{id}")).unwrap();
        if !action.is_empty() {
            node.cli(&format!("{action} e{id}")).unwrap();
        }
    }
    let list = |options: &str| serde_json::from_str(&node.cli(&format!("list -o json {options}")).unwrap()).unwrap();
    let mut expected = ids(&list(""));
    expected.retain(|id| id != "e2" && id != "e6");
    for options in ["--status running --status PAUSED", "--status paused,running,paused --limit 2 --all"] {
        assert_eq!(ids(&list(options)), expected, "{options}");
    }
    for limit in [1, 3, 4, 6] {
        assert_eq!(all_pages(|cursor| list(&format!("--status running,paused --limit {limit} {cursor}"))), expected);
    }
    assert!(node.cli("list --status running,stuck").unwrap_err().contains("expected one of RUNNING"));
    assert!(node.cli("list --status running,paused --cursor 00").unwrap_err().contains("INVALID_USAGE"));
}

/// Collects the execution ids of all pages. `list` fetches one page, given the `--cursor` option to use.
fn all_pages(list: impl Fn(&str) -> Value) -> Vec<String> {
    let mut page = list("");
    let mut all = ids(&page);
    while let Some(cursor) = page["next_cursor"].as_str() {
        page = list(&format!("--cursor {cursor}"));
        all.extend(ids(&page));
    }
    all
}

#[test]
fn list_sends_several_statuses_in_one_request() {
    let server = Fake::new(|seen| {
        if seen.path.contains("cursor") {
            return refusal(400, "INVALID_REQUEST", "invalid cursor");
        }
        ok(&json!({"executions": []}).to_string())
    });
    against(&server, "list --status failed");
    against(&server, "list --status failed,paused --status running");
    let paths: Vec<_> = server.seen().into_iter().map(|seen| seen.path).collect();
    assert_eq!(
        paths,
        ["status=failed", "statuses=failed%2Cpaused%2Crunning"].map(|it| format!("/v1/executions?{it}&partial=true"))
    );
    assert_eq!(against(&server, "list --status failed --cursor 00").2, 1);
    assert_eq!(against(&server, "list --status failed,paused --cursor 00").2, 2);
}
