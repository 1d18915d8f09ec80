//! `orbit cluster plan`: pending replica and leadership moves.

use orbit_actors::api::HeldLeadership;
use orbit_client::{Call, Client, Response};
use serde::Deserialize;
use workflow::case;

use super::placement::Placement;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat, table, wording};

/// Show the replicas per node and the pending moves. Each shard applies its moves automatically, one at a time.
#[derive(Debug, clap::Args)]
pub(crate) struct Plan {
    /// Show the plan as if this node had left the cluster.
    #[arg(long, value_name = "N")]
    without: Option<u64>,
    #[command(flatten)]
    remote: Remote,
}

/// Pending moves and pinned leaderships.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct PlanResponse {
    without: Option<u64>,
    refused: Option<String>,
    pub(crate) moves: Vec<Move>,
    held: Vec<HeldLeadership>,
}

/// A pending change to the replicas or the leader of a shard.
#[derive(Debug, Deserialize)]
pub(crate) struct Move {
    pub(crate) shard: Option<u16>,
    pub(crate) kind: String,
    pub(crate) nodes: Vec<u64>,
    entries_missing: Option<u64>,
    percent: Option<u32>,
    pub(crate) waits_for: Option<String>,
}

/// Display name of a shard.
pub(crate) fn shard_label(shard: Option<u16>) -> String {
    shard.map_or_else(wording::metadata_group, |shard| format!("shard {shard}"))
}

impl Move {
    fn nodes(&self) -> String {
        self.nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
    }

    fn action(&self) -> String {
        match self.kind.as_str() {
            "learn" => wording::move_learn(),
            "catch_up" => "catches up".to_owned(),
            "vote" => wording::move_vote(),
            "stop_voting" => "stops voting".to_owned(),
            "remove" => "is removed".to_owned(),
            "lead" => wording::move_lead(),
            "finish_change" => wording::move_finish(),
            other => other.to_owned(),
        }
    }

    fn progress(&self) -> String {
        let percent = self.percent.map_or_else(String::new, |percent| format!(", {percent} %"));
        self.entries_missing.map_or_else(String::new, |missing| format!("{missing} entries missing{percent}"))
    }

    /// One-line description.
    pub(crate) fn describe(&self) -> String {
        let noun = if self.nodes.len() == 1 { "node" } else { "nodes" };
        let mut line = format!("{}: {noun} {} {}", shard_label(self.shard), self.nodes(), self.action());
        if self.entries_missing.is_some() {
            line += &format!(": {}", self.progress());
        }
        if let Some(reason) = &self.waits_for {
            line += &format!("; {}", wording::move_blocked(wording::from_node(reason)));
        }
        line
    }
}

impl PlanResponse {
    /// One line per pinned leadership.
    fn held(&self) -> impl Iterator<Item = String> {
        self.held.iter().map(|held| {
            // Round down to whole seconds, unless less than one second remains.
            let rest_ms = if held.remaining_ms < 1000 { 0 } else { held.remaining_ms % 1000 };
            let time = case::duration(held.remaining_ms - rest_ms);
            format!("node {} keeps the leadership of {} for {time}", held.node, shard_label(held.shard))
        })
    }

    fn print(&self, output: &mut Output) {
        if let Some(node) = self.without {
            output.line(format_args!("without node {node}:"));
        }
        let row = |planned: &Move| {
            let shard = planned.shard.map_or_else(wording::metadata_cell, |shard| shard.to_string());
            let waits = planned.waits_for.as_deref().map(wording::from_node).unwrap_or_default();
            vec![shard, planned.nodes(), planned.action(), planned.progress(), waits]
        };
        let head = ["SHARD", "NODE", "MOVE", "PROGRESS", &wording::blocked_heading()];
        table::print(output, &head, self.moves.iter().map(row).collect(), &wording::no_moves());
        self.held().for_each(|line| output.line(line));
    }
}

/// Requests the plan, optionally as if a node had left.
pub(crate) fn call(without: Option<u64>, lost: bool) -> Call {
    Call::get(["v1", "cluster", "plan"]).query("without", without).query("lost", lost.then_some(true))
}

/// Prints a rebalancing plan. Fails if the plan says that the node may not leave the cluster.
pub(crate) fn show(remote: &Remote, response: &Response, output: &mut Output) -> Result<(), Error> {
    let planned: PlanResponse = response.read()?;
    match (&planned.refused, remote.output) {
        (None, OutputFormat::Table) => planned.print(output),
        (Some(_), OutputFormat::Table) => {}
        (_, format) => remote.show_text(format, &response.text, output),
    }
    planned.refused.map_or(Ok(()), |reason| Err(Error::MayNotLeave { reason }))
}

/// Prints the plan as if a node had left, and warns if its zone would vanish.
pub(super) async fn preview_leave(
    remote: &Remote,
    client: &Client,
    node: u64,
    lost: bool,
    output: &mut Output,
) -> Result<(), Error> {
    let response = client.send(&call(Some(node), lost)).await?;
    show(remote, &response, output)?;
    if let Some(warning) = Placement::if_available(client).await.and_then(|placement| placement.zone_loss(node)) {
        output.note(format_args!("warning: {warning}"));
    }
    Ok(())
}

impl RemoteCommand for Plan {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        if let Some(node) = self.without {
            // Pass `lost`, so that the preview also works for an unreachable node.
            return preview_leave(&self.remote, client, node, true, output).await;
        }
        let response = client.send(&call(None, false)).await?;
        let shows_placement = self.remote.output == OutputFormat::Table;
        let placement = if shows_placement { Placement::if_available(client).await } else { None };
        let Some(placement) = placement else { return show(&self.remote, &response, output) };
        // A pipe gets only the moves, because scripts parse them.
        let print: fn(&mut Output, String) = if wording::is_for_terminal() { Output::line } else { Output::note };
        for line in [vec![placement.summary()], placement.node_table(), vec![String::new()]].concat() {
            print(output, line);
        }
        show(&self.remote, &response, output)?;
        placement.warn(output);
        Ok(())
    }
}
