//! The commands, by resource.
//!
//! A command is a struct that derives `clap::Args` and has a `run` method. A command that calls a node gets its `run`
//! method by implementing [`RemoteCommand`](super::args::remote::RemoteCommand).

mod admin;
mod apply;
mod backup;
mod cluster;
mod credentials;
mod execution;
mod limit;
mod node;
mod schedule;
mod task;
pub(super) mod tool;
mod webhook;
mod worker;
mod workflow;

use super::Error;
use super::args::remote::RemoteCommand as _;
use super::output::Output;

/// Declares the enum `Command`, and a method `run` that dispatches to the selected command.
macro_rules! subcommands {
    ($($(#[$attribute:meta])* $name:ident($arguments:ty),)*) => {
        #[derive(Debug, clap::Subcommand)]
        pub(crate) enum Command {
            $($(#[$attribute])* $name($arguments),)*
        }

        impl Command {
            pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
                match self {
                    $(Self::$name(command) => command.run(output),)*
                }
            }
        }
    };
}
use subcommands;

/// Declares the top-level commands under their headings in `orbit --help`.
macro_rules! commands {
    ($($heading:literal { $($(#[$attribute:meta])* $name:ident($arguments:ty),)* })*) => {
        subcommands! { $($($(#[$attribute])* $name($arguments),)*)* }

        /// Each heading with the number of its commands, in the order of [`Command`].
        pub(super) const GROUPS: &[(&str, usize)] = &[$(($heading, [$(stringify!($name)),*].len())),*];
    };
}

commands! {
    "Workflows" {
        New(workflow::new::New),
        Check(workflow::check::Check),
        Test(workflow::test::Test),
        Explore(workflow::explore::Explore),
        Backtest(workflow::backtest::Backtest),
        #[command(visible_alias = "apply")]
        Deploy(workflow::deploy::Deploy),
        Workflows(workflow::list::Workflows),
        Diff(workflow::diff::Diff),
        Withdraw(workflow::withdraw::Withdraw),
        Reinstate(workflow::withdraw::Reinstate),
        Steps(workflow::steps::Steps),
        Activity(workflow::activity::Activity),
        Schema(workflow::schema::Schema),
    }
    "Start and inspect executions" {
        Start(execution::start::Start),
        Schedule(schedule::Schedule),
        Webhook(webhook::Webhook),
        #[command(alias = "ls")]
        List(execution::list::List),
        Problems(execution::problems::Problems),
        #[command(visible_alias = "describe", alias = "view")]
        Show(execution::show::Show),
        Units(execution::units::Units),
        Effects(execution::effects::Effects),
        #[command(visible_alias = "logs")]
        History(execution::history::History),
        Watch(execution::watch::Watch),
        Changes(execution::changes::Changes),
        Query(execution::query::Query),
        Eval(execution::eval::Eval),
        Replay(execution::replay::Replay),
        Export(execution::export_runs::Export),
    }
    "Control executions" {
        Cancel(execution::cancel::Cancel),
        Redrive(execution::redrive::Redrive),
        Migrate(execution::migrate::Migrate),
        Rerun(execution::rerun::Rerun),
        Settle(execution::settle::Settle),
        Retain(execution::retain::Retain),
        Signal(execution::signal::Signal),
        Signals(execution::signals::Signals),
        Task(task::Task),
        Pause(execution::pause::Pause),
        Resume(execution::resume::Resume),
        Delete(execution::delete::Delete),
        Batch(execution::batch::Batch),
        Batches(execution::batches::Batches),
        Limit(limit::Limit),
        Usage(workflow::usage::Usage),
    }
    "Workers" {
        Worker(worker::exec::Worker),
        Workers(worker::list::Workers),
        Queues(worker::queues::Queues),
        /// Test a worker against a scripted node.
        Conformance(worker::conformance::Conformance),
    }
    "Nodes" {
        Dev(node::dev::Dev),
        Server(node::server::Server),
        Cluster(cluster::Cluster),
        Init(cluster::init::Init),
        Join(cluster::join::Join),
        Leave(cluster::leave::Leave),
        Drain(cluster::drain::Drain),
        Backup(backup::Backup),
        Admin(admin::Admin),
        Probe(node::probe::Probe),
    }
    "Credentials" {
        Token(credentials::token::Token),
        Tls(credentials::tls::Tls),
        Whoami(credentials::whoami::Whoami),
    }
    "Other commands" {
        Bench(tool::bench::Bench),
        Proto(tool::proto::Proto),
        Man(tool::man::Man),
        #[command(visible_alias = "completions")]
        Completion(tool::completion::Completion),
        Version(tool::version::Version),
    }
    "Container hooks" {
        PreStop(node::pre_stop::PreStop),
        KubernetesZone(node::kubernetes_zone::KubernetesZone),
    }
}

/// The groups that `orbit --help` shows. The last one is left out, because only the Helm chart runs its commands.
pub(super) fn listed_groups() -> &'static [(&'static str, usize)] {
    &GROUPS[..GROUPS.len() - 1]
}
