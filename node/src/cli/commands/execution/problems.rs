//! `orbit problems`: counts the executions that need an operator, and says what to do about them.

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::partial::PartialOption;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, counted, table, time};

/// Count the executions that are stuck or have failed, by cause.
#[derive(Debug, clap::Args)]
pub(crate) struct Problems {
    /// Only executions of this workflow.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Count failed executions only if they were created at or after this time: RFC 3339, milliseconds since 1970, or
    /// an age (`24h`).
    #[arg(long, value_name = "TIME", value_parser = values::moment_ms)]
    failed_since: Option<u64>,
    #[command(flatten)]
    partial: PartialOption,
    #[command(flatten)]
    remote: Remote,
}

/// The next step for each kind of problem.
const REMEDIES: [(&str, &str); 16] = [
    ("internal_error", "`orbit show ID` has the error, and `orbit cancel --force ID` ends the execution"),
    ("stalled", "check `orbit cluster` and the log; the work continues once the cause is gone"),
    ("time_ahead", "their timers count from the wrong time; see \"A clock that was far ahead\" in the manual"),
    ("suspended", "fix the cause, then run `orbit redrive ID` or `orbit redrive --filter problem=suspended`"),
    ("no_worker", "start a worker for the task, or undo its drain; `orbit queues` shows the backlog"),
    ("retrying", "fix the cause, and the next attempt continues; `orbit redrive ID --step KEY` starts it now"),
    ("long_attempt", "if the handler hangs, run `orbit redrive ID --step KEY --end-attempt`; give the task a timeout"),
    ("long_pause", "run `orbit resume ID` or `orbit resume --filter problem=long_pause`"),
    ("refused_migration", "deploy a version that fits, then run `orbit migrate ID --to VERSION`"),
    ("compensation_failed", "`orbit effects ID` lists what was not undone; undo it by hand, then settle its item"),
    ("uncertain_effects", "check these steps in the systems that they call; a redrive keeps their idempotency keys"),
    ("late_success", "`orbit effects ID` lists what succeeded after its undo; check it, then settle its item"),
    ("dropped_signal", "`orbit effects ID` lists the signals, and says how to deliver or settle them"),
    ("repeated_signal", "compare `orbit effects ID` with its receivers; `orbit pause ID` holds its steps meanwhile"),
    ("cancelled_rerun", "`orbit effects ID` shows what the rerun has done; rerun it, or settle its item"),
    ("failed", "fix the cause, then run `orbit redrive ID` or `orbit redrive --filter problem=failed,error_code=CODE`"),
];

#[derive(Deserialize)]
struct Response {
    groups: Vec<Group>,
    expected_failures: Option<Group>,
    unreachable_nodes: Vec<u64>,
    #[serde(default)]
    other_stalls: Vec<StalledWork>,
    #[serde(default)]
    limit_backlogs: Vec<LimitBacklog>,
    #[serde(default)]
    unavailable_shards: Vec<u32>,
    #[serde(default)]
    read_only_shards: Vec<u32>,
}

#[derive(Deserialize)]
struct LimitBacklog {
    limit: String,
    workflow: String,
    count: u64,
    at_least: bool,
    execution_id: String,
    since_ms: u64,
}

#[derive(Deserialize)]
struct StalledWork {
    kind: String,
    id: String,
    workflow: Option<String>,
    message: String,
    since_ms: u64,
}

#[derive(Deserialize)]
struct Group {
    kind: String,
    count: u64,
    at_least: bool,
    causes: Vec<Cause>,
}

#[derive(Deserialize)]
struct Cause {
    workflow: String,
    count: u64,
    execution_id: String,
    problem: Problem,
    advice: Option<String>,
}

/// A reason why an execution needs an operator.
#[derive(Deserialize)]
pub(super) struct Problem {
    pub(super) kind: String,
    pub(super) message: String,
    error_code: Option<String>,
    pub(super) since_ms: u64,
}

impl RemoteCommand for Problems {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "problems"])
            .query("workflow", self.workflow.as_ref())
            .query("failed_since_ms", self.failed_since);
        let report = self.partial.report(client, &self.remote);
        let response = report.send(&call).await?;
        output.warnings_of(&response);
        self.remote.show(&response, output, print)?;
        report.finish()
    }
}

/// Prints a tip for each kind of problem that was found.
pub(super) fn note_remedies(output: &mut Output, was_found: impl Fn(&str) -> bool) {
    for (kind, remedy) in REMEDIES.into_iter().filter(|(kind, _)| was_found(kind)) {
        output.note(format_args!("tip: {kind}: {remedy}"));
    }
}

fn print(output: &mut Output, response: Response) {
    let Response {
        groups, unreachable_nodes, other_stalls, limit_backlogs, unavailable_shards, read_only_shards, ..
    } = response;
    let headings = ["PROBLEM", "COUNT", "WORKFLOW", "OLDEST", "SINCE", "WHY"];
    let all = groups.iter().flat_map(rows).chain(other_stalls.iter().map(stall_row));
    let none = if unavailable_shards.is_empty() { "no problems found" } else { "no problems in the available shards" };
    table::print(output, &headings, all.collect(), none);
    if !read_only_shards.is_empty() {
        output.note(format_args!(
            "warning: this report may be partial: nearly full disks hold all work of {}, and it is listed as stalled \
             only after the stall timeout; free up space",
            counted(read_only_shards.len(), "shard")
        ));
    }
    let stopped_early = |group: &&Group| group.at_least && (group.kind != "stalled" || read_only_shards.is_empty());
    for Group { kind, .. } in groups.iter().filter(stopped_early) {
        output.note(format_args!("{kind}: counting stopped early; `orbit list --problem {kind} --all` looks further"));
    }
    for LimitBacklog { limit, workflow, count, at_least, execution_id, since_ms } in limit_backlogs {
        let (more, since) = (if at_least { "+" } else { "" }, time::seconds(since_ms));
        output.note(format_args!(
            "waiting for the limit {limit}: {count}{more} of {workflow}; {execution_id} since {since}"
        ));
    }
    for Cause { workflow, count, problem, .. } in response.expected_failures.iter().flat_map(|group| &group.causes) {
        let code = problem.error_code.as_deref().unwrap_or_default();
        output.note(format_args!("expected, and so no problem: {count} of {workflow} failed with {code}"));
    }
    for node in unreachable_nodes {
        output.note(format_args!("node {node} did not respond, so its workers are not counted"));
    }
    // The usual remedy of a failure is a redrive, so it applies unless a preview has refused that for every cause.
    let has_remedy =
        |group: &Group| group.causes.iter().filter(needs_rerun).map(|it| it.count).sum::<u64>() < group.count;
    let has_group = |kind: &str| groups.iter().any(|group| group.kind == kind && has_remedy(group));
    note_remedies(output, |kind| has_group(kind) || (kind == "stalled" && !other_stalls.is_empty()));
    for Cause { execution_id: id, .. } in groups.iter().flat_map(|group| &group.causes).filter(needs_rerun) {
        output.note(format_args!(
            "tip: failed: {id} cannot be redriven; fix the cause, then run `orbit rerun {id} --from STEP --dry-run`"
        ));
    }
}

fn needs_rerun(cause: &&Cause) -> bool {
    cause.advice.as_deref() == Some("rerun")
}

fn stall_row(StalledWork { kind, id, workflow, message, since_ms }: &StalledWork) -> Vec<String> {
    let subject = if kind == "execution" { id.clone() } else { format!("{kind}/{id}") };
    let workflow = workflow.as_deref().unwrap_or("-").to_owned();
    vec!["stalled".to_owned(), "1".to_owned(), workflow, subject, time::seconds(*since_ms), message.clone()]
}

fn rows(group: &Group) -> Vec<Vec<String>> {
    let row = |count: u64, cells: [&str; 4]| {
        let count = format!("{count}{}", if group.at_least { "+" } else { "" });
        [group.kind.clone(), count].into_iter().chain(cells.map(str::to_owned)).collect()
    };
    let causes = group.causes.iter().map(|Cause { workflow, count, execution_id, problem, .. }| {
        row(*count, [workflow, execution_id, &time::seconds(problem.since_ms), &problem.message])
    });
    let others = group.count.saturating_sub(group.causes.iter().map(|cause| cause.count).sum());
    causes.chain((others > 0).then(|| row(others, ["-", "-", "-", "Other causes"]))).collect()
}
