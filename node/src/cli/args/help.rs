//! The top-level help, the examples of the main commands, and tips for mistaken commands and options.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};

pub(crate) const OVERVIEW: &str = "\
Examples:
  orbit new shop --language python   # create a project
  orbit dev                          # run a local node
  orbit deploy order.yaml            # register a workflow
  orbit start order --input '{}'     # start an execution and print its id
  orbit list --status running        # find unfinished executions
  orbit list --stuck                 # find those that are stuck, and why
  orbit show ID                      # see what one is waiting for
  orbit queues                       # find tasks that have no worker
  orbit cancel ID                    # cancel an execution

Global options go before or after the command. ORBIT_ADDRESS and ORBIT_TOKEN set the node and the token for all \
commands. `orbit COMMAND --help` describes a command.";

pub(crate) const DEPLOY: &str = "\
Examples:
  orbit deploy order.yaml
  orbit deploy workflows/*.yaml

Next, start an execution with `orbit start NAME`.";

pub(crate) const START: &str = "\
Examples:
  orbit start order --input '{\"items\": 2}' --wait
  orbit start order --id order-17 --input @order.json
  orbit start reminder --after 3d

`orbit workflows` lists the names. Follow an execution with `orbit show ID` or `orbit watch ID`.";

pub(crate) const LIST: &str = "\
Examples:
  orbit list --status running --until 1h  # unfinished after an hour
  orbit list --stuck                      # suspended, retrying, without a worker, …
  orbit list --status failed,timed_out --since 24h

`orbit show ID` shows what an execution is waiting for, and `orbit cancel ID` cancels it.";

pub(crate) const SHOW: &str = "\
If an execution is stuck, look at the status of its steps (units):
  SCHEDULED   needs a worker (`orbit queues`) or a permit (`orbit limit list`)
  DISPATCHED  is with a worker; see `orbit workers`
  RETRY_WAIT  failed and will be retried
  WAITING     sleeps, or needs `orbit signal ID NAME`
  SUSPENDED   failed and needs `orbit redrive ID`

To give up, run `orbit cancel ID`.";

pub(crate) const CANCEL: &str = "\
Examples:
  orbit cancel order-17 --reason 'customer left'
  orbit cancel order-17 --dry-run
  orbit cancel order-18 order-19
  orbit cancel --filter workflow=order,attention=true

The execution stays RUNNING until workers have run its compensations. --force skips them and ends it at once.";

pub(crate) const REDRIVE: &str = "\
Examples:
  orbit redrive order-17
  orbit redrive order-17 --version latest --dry-run  # preview it with a fix
  orbit redrive order-17 --step charge               # also ends a retry delay
  orbit redrive --filter workflow=order,problem=suspended --version 1.0.1";

pub(crate) const EFFECTS: &str = "\
Examples:
  orbit effects order-17
  orbit effects order-17 --open

An open item is work in doubt, a failed undo, a success after its undo, a dropped signal, or a failure.";

pub(crate) const SETTLE: &str = "\
Examples:
  orbit settle order-17 --item 1/failed_undo:charge --reason 'refunded by hand'
  orbit settle order-18 order-19 --reason 'the customers were told'

Settled items leave `orbit problems`. A settlement cannot be taken back.";

pub(crate) const MIGRATE: &str = "\
Examples:
  orbit migrate --filter workflow=subscription --to 1.0.1 --dry-run
  orbit migrate --filter workflow=subscription --to 1.0.1
  orbit migrate sub-17 --to latest --at-next-run

An execution keeps its id, history, timers and open tasks. If it has failed or is suspended, `orbit redrive ID \
--version VERSION` migrates and retries it.";

pub(crate) const RERUN: &str = "\
Examples:
  orbit rerun report-7 --from render --dry-run
  orbit rerun report-7 --from render --version latest --id report-7b

Repeated steps get new idempotency keys. If the new execution fails or is cancelled, it also compensates the work \
that it kept. To continue a failed execution instead, use `orbit redrive ID`.";

pub(crate) const EXPLORE: &str = "\
Examples:
  orbit explore order.yaml
  orbit explore order.yaml --input @order.json --harmless mail.send
  orbit explore order.yaml --depth 3 --write
  orbit explore order.yaml --operators

It needs no node, and no task runs. The exit code is 1 if it finds an error. Notes do not change the exit code.";

pub(crate) const BACKTEST: &str = "\
Examples:
  orbit backtest order.yaml --filter status=completed,since=7d
  orbit backtest order.yaml histories/

No task runs. The exit code is 1 if an execution would behave differently, or if none was tested.";

/// The tip for users who look for stuck executions with a command, option or status that does not exist.
pub(crate) const STUCK: &str = "\
to find stuck executions, use `orbit list --stuck`, or `orbit problems` for a summary";

/// Replaces the flat list of commands in the help with groups under headings. Clap renders each group, so its lines
/// wrap like the rest of the help.
pub(crate) fn with_overview(definition: Command, groups: &[(&str, usize)]) -> Command {
    let style = definition.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    let mut summaries = definition.get_subcommands().map(summary).collect::<Vec<_>>().into_iter();
    for (heading, count) in groups {
        let mut group = Command::new("").subcommands(summaries.by_ref().take(*count)).disable_help_subcommand(true);
        group = group.help_template("{subcommands}");
        // Ignore the result, because writing to a string cannot fail.
        let _ = write!(template, "\n{style}{heading}:{style:#}\n{}", group.render_help().ansi());
    }
    let _ = write!(template, "\n{style}Global options:{style:#}\n{{options}}{{after-help}}");
    // Show all options in one list with short descriptions, because long descriptions would push the commands off the
    // screen.
    let definition = definition.mut_args(|option| option.help_heading(None).hide_possible_values(true));
    definition.help_template(template).mut_arg("output", |option| option.help("Output format: table, json or yaml"))
}

/// A copy of a command with only the fields that the command list shows.
fn summary(command: &Command) -> Command {
    let aliases = command.get_visible_aliases().map(str::to_owned);
    let about = command.get_about().cloned().unwrap_or_default();
    Command::new(command.get_name().to_owned()).about(about).visible_aliases(aliases)
}

/// Adds a tip to the usage error if the user typed a command or option that other tools have but Orbit does not.
pub(crate) fn with_tip(mut error: clap::Error, line: &[OsString]) -> clap::Error {
    let word = error.get(ContextKind::InvalidSubcommand).or_else(|| error.get(ContextKind::InvalidArg));
    let is_unknown = matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument);
    // Give a tip for an unknown option anywhere, but for an unknown command only at the top level.
    let applies = |word: &String| word.starts_with('-') || line.get(1).is_some_and(|command| command == word.as_str());
    let command = line.get(1).and_then(|command| command.to_str()).unwrap_or_default();
    let word = word.filter(|_| is_unknown).map(ToString::to_string).filter(applies);
    keep_close_commands(&mut error);
    if let Some(tip) = word.and_then(|word| tip(command, &word)) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Clap also suggests commands that only share some letters with the word, such as `delete` for `generate`.
fn keep_close_commands(error: &mut clap::Error) {
    let Some(word) = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string) else { return };
    let Some(ContextValue::Strings(mut names)) = error.remove(ContextKind::SuggestedSubcommand) else { return };
    let edits_max = (word.len() / 3).clamp(1, 2);
    names.retain(|name| {
        name.starts_with(&word) || word.starts_with(name) || strsim::osa_distance(name, &word) <= edits_max
    });
    if !names.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
    }
}

fn tip(command: &str, word: &str) -> Option<&'static str> {
    Some(match word {
        "get" => "`orbit get` takes executions, workflows, workers, queues, nodes or an execution id",
        "generate" | "scaffold" | "template" => "`orbit new NAME --language python` creates a project",
        "create" | "run" | "submit" | "register" | "workflow" => {
            "`orbit deploy FILE` registers a workflow, `orbit workflows` lists them, and `orbit start NAME` starts one"
        }
        "status" | "inspect" | "ps" | "execution" | "executions" | "runs" => {
            "`orbit list` lists executions, and `orbit show ID` shows one"
        }
        "stop" | "kill" | "terminate" | "abort" => "`orbit cancel ID` cancels an execution",
        "retry" | "restart" => "`orbit redrive ID` continues a failed or suspended execution",
        "reset" | "rewind" => "`orbit rerun ID --from STEP` repeats a finished execution from a step",
        "upgrade" | "move" => "`orbit migrate ID --to VERSION` moves an execution to another version",
        "rollback" | "undeploy" | "deprecate" => "`orbit withdraw NAME VERSION` stops new executions of a version",
        "--failed" if command == "rerun" => "`orbit redrive ID` retries the failed steps of an execution",
        "events" | "log" => "`orbit history ID` shows the events of an execution",
        "validate" | "lint" => "`orbit check FILE` validates a workflow",
        "nodes" | "cluster-info" => "`orbit cluster` lists the nodes",
        "config" | "login" | "auth" | "--server" | "--context" | "--host" | "--url" => {
            "choose the node with --address or ORBIT_ADDRESS, and authenticate with --token or ORBIT_TOKEN"
        }
        "--json" | "--yaml" | "--format" => "use `-o json` or `-o yaml`",
        "cron" | "cronjob" | "schedules" => {
            "`orbit schedule create` makes a schedule, and `orbit schedule list` lists them"
        }
        "--cron" | "--interval" if command == "start" => "`orbit schedule create` starts a workflow repeatedly",
        "limits" | "throttle" | "rate-limit" | "concurrency" | "mutex" | "semaphore" => {
            "`orbit limit set` limits concurrency or rates, and `orbit limit list` lists the limits"
        }
        "--stuck" | "stuck" => STUCK,
        "-f" | "--file" | "--filename" if command == "start" => {
            "register a workflow file with `orbit deploy FILE`, then start it by name with `--input JSON` or \
             `--input @FILE`"
        }
        "--dry-run" if matches!(command, "deploy" | "apply") => "`orbit check FILE` validates without deploying",
        "-f" | "--filename" if command == "delete" => "`orbit delete` takes execution ids; workflows cannot be deleted",
        "-L" => "use `--limit`",
        "-f" if command == "cancel" => "`--force` cancels without running compensations",
        "--all" if matches!(command, "cancel" | "pause" | "resume" | "delete" | "redrive" | "migrate") => {
            "`--filter` selects many executions, for example `--filter workflow=order`"
        }
        "--watch" | "-w" => "`orbit watch ID` follows an execution",
        "--selector" | "-l" => "`orbit list --attr NAME=VALUE` filters by attribute",
        "--namespace" | "-n" | "--all-namespaces" | "-A" => "Orbit has no namespaces",
        _ => return None,
    })
}
