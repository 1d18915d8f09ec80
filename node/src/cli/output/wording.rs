//! Messages on stdout that are worded differently for a terminal and for a pipe.
//!
//! A terminal gets plain sentences. A pipe or file gets the texts of earlier releases, because scripts may parse them.
//! Never edit a `released` text. A new message needs no entry here: write it plainly where it is printed.

use std::fmt::Display;
use std::io::{self, IsTerminal};
use std::sync::OnceLock;

use workflow::case::Difference;
use workflow::document::Fault;

/// The environment variable that overrides terminal detection. `1` selects the plain wording, and `0` the wording of
/// earlier releases.
const VARIABLE: &str = "ORBIT_FORCE_TTY";

#[derive(Clone, Copy, Debug, Default)]
enum Wording {
    #[default]
    Released,
    Plain,
}

/// The selected wording. It is global, because a process has only one stdout.
static SELECTED: OnceLock<Wording> = OnceLock::new();

/// Selects the wording from the environment and the kind of stdout.
pub(crate) fn select() {
    SELECTED.get_or_init(|| match std::env::var(VARIABLE).unwrap_or_default().as_str() {
        "" if io::stdout().is_terminal() => Wording::Plain,
        "" | "0" | "false" => Wording::Released,
        _ => Wording::Plain,
    });
}

/// True if stdout is a terminal, or is to be treated as one.
pub(crate) fn is_for_terminal() -> bool {
    matches!(selected(), Wording::Plain)
}

fn selected() -> Wording {
    SELECTED.get().copied().unwrap_or_default()
}

/// Declares a function for each `name(arguments): released => plain;`.
macro_rules! texts {
    ($($name:ident($($argument:ident),*): $released:literal => $plain:literal;)*) => { $(
        pub(crate) fn $name($($argument: impl Display),*) -> String {
            match selected() {
                Wording::Released => format!($released),
                Wording::Plain => format!($plain),
            }
        }
    )* };
}

texts! {
    // Workflows
    valid(workflow, hash): "{workflow} {hash}" => "{workflow} is valid ({hash})";
    registered(workflow, hash): "{workflow} {hash} registered" => "registered {workflow} ({hash})";
    already_registered(workflow, hash): "{workflow} {hash} was there already"
        => "{workflow} is already registered ({hash})";
    no_workflows(): "no workflow is deployed yet; `orbit deploy FILE` does that"
        => "No workflows are deployed. Deploy one with `orbit deploy FILE`.";
    valid_cases(cases): "{cases}" => "the test file is valid ({cases})";
    case_length(events, time): "{events}, {time}" => "{events}, {time} simulated";
    cases_run(cases, documents): "{cases} of {documents}" => "Ran {cases} for {documents}";

    // Controlling executions
    already_started(id, run): "{id} is there already, run {run}"
        => "{id} already exists (run {run}), so nothing new was started";
    signalled(id, signal, event): "{id} has {signal} as event {event}"
        => "Sent the signal {signal} to {id} (event {event}).";
    started_and_signalled(id, signal, event): "{id} started, has {signal} as event {event}"
        => "Started {id} and sent it the signal {signal} (event {event}).";
    cancelling(id, status): "{id} {status}, is being cancelled; `orbit watch` shows how"
        => "Cancelling {id}. Follow it with `orbit watch {id}`.";
    paused(id, status): "{id} {status}; `orbit resume {id}` lets it go on"
        => "{id} is {status}. Continue it with `orbit resume {id}`.";
    resumed(id, status): "{id} {status}" => "{id} is {status}.";
    redriven(id, status): "{id} {status}, goes on; `orbit watch {id}` shows how"
        => "Redrove {id}, which is now {status}. Follow it with `orbit watch {id}`.";
    redriven_with_suspended(id, status, units): "{id} {status}, {units} suspended; `orbit show {id}` names them"
        => "{id} is {status} and still has {units} suspended. See `orbit show {id}`.";
    batch_result(action, done, failed, total): "{action}: {done} done, {failed} failed, of {total}"
        => "{action}: {done} of {total} done, {failed} failed";
    batch_running(): ", goes on" => ", still running";
    more_batch_errors(count): "and {count} more; with --output json the first hundred are named"
        => "and {count} more; --output json lists the first 100";

    // Inspecting executions
    no_executions(): "no execution fits" => "No executions match.";
    no_units(): "no unit" => "No steps to show.";
    open_unit(key, status): "{key} {status}" => "{key} ({status})";
    one_unit_suspended(id): "1 unit waits for somebody to decide; `orbit redrive {id}` moves it"
        => "1 unit failed and is suspended; retry it with `orbit redrive {id}`";
    units_suspended(count, id): "{count} units wait for somebody to decide; `orbit redrive {id}` moves them"
        => "{count} units failed and are suspended; retry them with `orbit redrive {id}`";
    no_events(): "no event from there on" => "No events at or after that sequence number.";
    details_heading(): "WHY" => "DETAILS";
    dispatched_to(worker): "to {worker}" => "to worker {worker}";
    skipped(field): "because of its {field}" => "its `{field}` condition was false";
    replay_same(events, decided): "the same, {events} of which {decided} were decided again"
        => "the replay matches the history ({events}, {decided} recomputed)";
    replay_differs(seq): "event {seq} is another" => "the replay differs from the history at event {seq}";
    none_expected(): "nothing: the rules wait for something from outside"
        => "no event: the execution waits for a result, signal or timer";
    none_recorded(): "nothing: the history ends before" => "no event: the history ends here";

    // Workers
    no_workers(): "no worker is known: none has come, or all are long gone"
        => "No workers have connected recently. Start one with an SDK or `orbit worker exec`.";
    worker_ready(id, slots): "{id} waits for tasks, {slots} at a time"
        => "Worker {id} is connected and waiting for tasks ({slots} at a time).";
    waiting_for_workflow(warning): "{warning}; waiting for one that does"
        => "{warning}; waiting until such a workflow is deployed";
    worker_stopping(): "stopping: no more tasks are taken, running ones may finish; Ctrl-C again stops them"
        => "Stopping after the running tasks finish. Press Ctrl-C again to stop them now.";
    worker_registered_again(): "registered again" => "Reconnected: the worker registered with the node again.";
    worker_unregistered(): "unregistered" => "The worker has disconnected.";
    worker_not_unregistered(error): "not unregistered: {error}" => "Could not unregister the worker: {error}";
    worker_retrying(error): "{error}" => "Retrying after an error: {error}";
    poll_failed(error): "no tasks: {error}" => "Could not poll for tasks: {error}";
    result_ignored(reason): ", but that does not count: {reason}" => ", but the node ignored the result: {reason}";

    // Starting nodes
    dev_running(dir): "Orbit runs, with its data in {dir}" => "Orbit is running. Its data is in {dir}";
    dev_local_only(): "No credential is asked for: only this machine reaches it. Ctrl-C stops it."
        => "Authentication is off, and only this machine can connect. Press Ctrl-C to stop.";
    dev_authenticated(): "Authentication is on. Ctrl-C stops it." => "Authentication is on. Press Ctrl-C to stop.";
    dev_exposed(): "Authentication is off: anyone who can connect has full access. Ctrl-C stops it."
        => "Authentication is off: anyone who can connect has full access. Press Ctrl-C to stop.";
    dev_cluster_running(count, dir): "Orbit runs with {count} nodes, their data in {dir}"
        => "Orbit is running with {count} nodes. Their data is in {dir}";
    dev_cluster_advice(): "Any of them answers anything. Kill one (kill -9): the others go on. Ctrl-C stops them all."
        => "Every node accepts every request. To see a failover, `kill -9` one; it is restarted. Ctrl-C stops all.";
    server_running(name, dir): "Orbit node {name} runs, with its data in {dir}"
        => "Orbit node {name} is running. Its data is in {dir}";

    // Clusters
    initialized(node, cluster): "node {node} of cluster {cluster}" => "This is node {node} of cluster {cluster}.";
    joining(seeds): "it asks {seeds} to take it in"
        => "The node is joining the cluster through {seeds}. Check with `orbit cluster`.";
    draining(): "it gives its leaderships away, finishes what it has, and ends"
        => "The node is shutting down. It first transfers its leaderships and finishes in-flight work.";
    format_current(to): "the cluster has format {to} already, the newest that this node knows"
        => "The cluster already uses format {to}, the newest that this node supports.";
    format_raised(from, to): "the cluster has format {to} now; versions that know {from} only cannot go on"
        => "Upgraded the cluster to format {to}. Versions that support only format {from} can no longer run in it.";
    format_can_be_raised(from, to): "the format would be raised from {from} to {to}: every node knows it"
        => "The cluster can be upgraded from format {from} to {to}: every node supports it.";
    cluster_title(name, format): "cluster {name}, format {format}" => "Cluster {name}, data format {format}";
    no_nodes(): "no node" => "The cluster has no nodes.";
    reachable_heading(): "ANSWERS" => "REACHABLE";
    this_node(): "this one" => "this node";
    clock_off(): "off" => "out of sync";
    node_silent(): "not heard of" => "unreachable";
    node_gone(node): "node {node} is gone" => "node {node} has left the cluster";
    no_findings(): "everything is as it must be" => "The stored data is consistent.";
    location_heading(): "PLACE" => "LOCATION";

    // Replica and leadership moves
    no_moves(): "nothing to do" => "Nothing to do: no replica or leadership moves are pending.";
    metadata_group(): "the group above the shards" => "the metadata group";
    metadata_cell(): "above" => "metadata";
    move_learn(): "learns" => "becomes a learner";
    move_vote(): "votes" => "becomes a voter";
    move_lead(): "leads" => "becomes the leader";
    move_finish(): "vote, which is half done" => "finish a membership change";
    move_blocked(reason): "waits: {reason}" => "blocked: {reason}";
    blocked_heading(): "WAITS FOR" => "BLOCKED BECAUSE";

    // Benchmarks
    bench_workload(): "measured" => "workload";
    bench_latency(): "execution" => "execution latency";
    bench_latency_before(): "before the timers" => "latency before timers";
    bench_dispatch_delay(): "ready to worker" => "dispatch delay";
    bench_timer_delay(): "timer late" => "timer delay";
    bench_cpu(): "processor" => "CPU time";
    bench_overloaded(): "busy answers" => "starts retried";
    bench_ratio(): "times the first" => "relative to the first";
}

/// The reasons that a node gives for a blocked move, as pairs of `(released, plain)` wording. Each `{}` stands for a
/// number.
const NODE_TEXTS: [(&str, &str); 5] = [
    ("node {} does not answer", "node {} is unreachable"),
    ("no node leads it, or none that answers", "the group has no reachable leader"),
    ("of the {} that would vote then, {} answer: too few", "no quorum: of the {} new voters, only {} can be reached"),
    ("no other voter answers, is well and has caught up", "no other voter is reachable, healthy and up to date"),
    ("node {} lacks {} entries", "node {} is {} log entries behind"),
];

/// Translates a message from a node to the selected wording. The node may have used either wording. An unknown message
/// is returned unchanged.
pub(crate) fn from_node(text: &str) -> String {
    translate(text, selected())
}

/// Translates a message from a node to the plain wording, for printing on stderr.
pub(crate) fn plain_from_node(text: &str) -> String {
    translate(text, Wording::Plain)
}

fn translate(text: &str, to: Wording) -> String {
    let fill = |template: &str| {
        let numbers = text.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty());
        numbers.fold(template.to_owned(), |filled, number| filled.replacen("{}", number, 1))
    };
    let mut pairs = NODE_TEXTS.iter().map(|(released, plain)| (fill(released), fill(plain)));
    match (pairs.find(|(released, plain)| released == text || plain == text), to) {
        (Some((released, _)), Wording::Released) => released,
        (Some((_, plain)), Wording::Plain) => plain,
        (None, _) => text.to_owned(),
    }
}

/// Errors and warnings in workflow and test files, as pairs of `(released, plain)` wording. Each `{}` stands for any
/// text. The first matching entry is used.
const FILE_TEXTS: &[(&str, &str)] = &[
    ("there is no document in this source", "the file contains no workflow"),
    ("invalid JSON: {} expected, not {}", "invalid JSON: expected {}, found {}"),
    ("a duration {}, expected, not {}", "expected a duration {}, found {}"),
    ("an object with {} expected, not {}", "expected an object (fields: {}), found {}"),
    ("{} expected, not {}", "expected {}, found {}"),
    ("`{}` is not a valid name: {}", "`{}` is not a valid name; it must match {}"),
    ("the id `{}` is used twice; first in line {}", "the id `{}` is already used in line {}"),
    ("the task `{}` has no contract in `tasks`", "the task `{}` is not declared in `tasks`"),
    ("a step needs one of {}", "a step needs one of these fields: {}"),
    ("a step has no `{}`: it has {}", "a step has no field `{}`; its fields are {}"),
    ("`input` declares no `{}`, so this reads null{}", "the input schema has no `{}`, so this is null{}"),
    ("the contract declares no `{}`, so this reads null{}", "the schema has no `{}`, so this is null{}"),
    ("`${` without its `}`", "`${` has no closing `}`"),
    ("ends where {} is expected", "the expression is incomplete: expected {}"),
    (
        "`depends_on` is only allowed in a normal form (with `ir_version`); use `after`",
        "a step has no `depends_on`; list the steps that it waits for under `after`",
    ),
    ("a string that does not end", "this string has no closing quote"),
    ("a number ends where a name begins", "a number is directly followed by a letter"),
    ("a number beyond a double", "this number is too large for a double"),
    ("unexpected `=`: equality is `==`", "unexpected `=`; to compare, write `==`"),
    ("unexpected `&`: and is `&&`", "unexpected `&`; for a logical and, write `&&`"),
    ("unexpected `|`: or is `||`", "unexpected `|`; for a logical or, write `||`"),
    ("unknown function `{}`: not is `!`", "unknown function `{}`; to negate, write `!`"),
    ("unknown function `{}`: is `{}` meant?", "unknown function `{}` (did you mean `{}`?)"),
    ("a cases file is a list of cases: {}", "a test file must be a list of cases: {}"),
    ("no execution is ever {}; {} are", "unknown status `{}`; the statuses are {}"),
    ("no document beside the cases is called {}", "the workflow file has no workflow named {}"),
    ("{}; only where every start is `refused` there is no end", "{}; it is required unless every start is `refused`"),
    ("{}` is no duration; {}", "{}` is not a duration; {}"),
    ("{}` is unknown here; an outcome sees {}", "{}` is not available in a mock, which can use {}"),
];

/// Expected and actual values of a failed test case, in the form of [`FILE_TEXTS`].
const CASE_TEXTS: &[(&str, &str)] = &[
    ("accepted", "success"),
    ("accepted with {}", "success with {}"),
    ("refused {}", "the error {}"),
    ("never {}", "no {}"),
    ("failed (AWAIT_TIMEOUT: no {})", "failed (AWAIT_TIMEOUT: timed out waiting for the signal {})"),
    ("no such line", "no such event"),
    ("only earlier than what stands before it in the list", "it only before the previous entry of the list"),
    ("none, in this order", "no such event in this order"),
    ("none, in this order; there is {}", "no such event in this order; similar events: {}"),
    ("the workflow declares no such query", "an error: the workflow declares no such query"),
    ("there is no such execution", "an error: there is no such execution"),
];

/// Converts an error in a workflow or test file to the selected wording, keeping its position.
pub(crate) fn fault(fault: &Fault) -> Fault {
    Fault { message: file_message(&fault.message), ..fault.clone() }
}

/// Converts the message of an error or warning in a workflow or test file to the selected wording.
pub(crate) fn file_message(text: &str) -> String {
    match selected() {
        Wording::Released => text.to_owned(),
        Wording::Plain => reword(text, FILE_TEXTS),
    }
}

/// Converts the message of an error in a run to the selected wording. Histories keep the released text.
pub(crate) fn error_message(code: &str, message: &str) -> String {
    match message.strip_prefix("no ").filter(|_| code == "AWAIT_TIMEOUT" && is_for_terminal()) {
        Some(signals) => format!("timed out waiting for the signal {signals}"),
        None => message.to_owned(),
    }
}

/// The same for a node's sentence about an execution, which has the message in parentheses after the code.
pub(crate) fn explanation(sentence: &str) -> String {
    sentence.replace("AWAIT_TIMEOUT (no ", &format!("AWAIT_TIMEOUT ({}", error_message("AWAIT_TIMEOUT", "no ")))
}

/// Formats a failed expectation of a test case, with the released or the current text. It may span lines.
pub(crate) fn difference(difference: &Difference) -> String {
    if matches!(selected(), Wording::Released) {
        return difference.to_string();
    }
    let expected = reword(&difference.expected, CASE_TEXTS);
    let actual = match difference.what.as_str() {
        "excludes" => difference.came.trim_end_matches(" times").to_owned(),
        _ => reword(&difference.came, CASE_TEXTS),
    };
    let mut lines = vec![format!("{}: expected {expected}, got {actual}", difference.what)];
    if !difference.near.is_empty() {
        lines.push("  most similar events:".to_owned());
    }
    lines.extend(difference.near.iter().map(|event| format!("  {event}")));
    lines.join("\n")
}

/// Translates `text` to the plain wording, using the first entry of `table` that matches. An unknown text is returned
/// unchanged.
fn reword(text: &str, table: &[(&str, &str)]) -> String {
    for (released, plain) in table {
        if let Some(values) = placeholder_values(released, text) {
            let mut values = values.into_iter();
            return plain.split("{}").flat_map(|literal| [literal, values.next().unwrap_or_default()]).collect();
        }
    }
    text.to_owned()
}

/// Matches `text` against a template, and returns the substring for each `{}`. Returns `None` if the text does not
/// match.
fn placeholder_values<'a>(template: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let mut literals = template.split("{}").peekable();
    let mut rest = text.strip_prefix(literals.next()?)?;
    let mut values = Vec::new();
    while let Some(literal) = literals.next() {
        let is_last = literals.peek().is_none();
        let (value, after) = if is_last { (rest.strip_suffix(literal)?, "") } else { rest.split_once(literal)? };
        values.push(value);
        rest = after;
    }
    rest.is_empty().then_some(values)
}

#[cfg(test)]
mod tests {
    use super::{CASE_TEXTS, FILE_TEXTS, Wording, reword, translate};

    #[test]
    fn every_wording_table_entry_can_match_and_keeps_its_placeholder_values() {
        let fill = |template: &str| ["A", "B"].iter().fold(template.to_owned(), |text, v| text.replacen("{}", v, 1));
        for table in [FILE_TEXTS, CASE_TEXTS] {
            for &(released, plain) in table {
                assert_eq!(released.matches("{}").count(), plain.matches("{}").count(), "{released}");
                assert_eq!(reword(&fill(released), table), fill(plain));
            }
        }
    }

    #[test]
    fn text_that_only_partly_matches_a_template_is_not_reworded() {
        for text in ["", "accepted twice", "\"never 3\"", "failed (refused E1)"] {
            assert_eq!(reword(text, CASE_TEXTS), text);
        }
    }

    #[test]
    fn node_text_is_translated_in_both_directions() {
        let (released, plain) = ("node 2 lacks 130 entries", "node 2 is 130 log entries behind");
        for text in [released, plain] {
            assert_eq!(translate(text, Wording::Released), released);
            assert_eq!(translate(text, Wording::Plain), plain);
        }
        assert_eq!(translate("node 2 does not answer 3", Wording::Plain), "node 2 does not answer 3");
    }
}
