//! Fills the store before a measurement. Each execution takes one commit and no worker, so millions are practical.

use std::sync::Arc;

use serde::Serialize;

use super::connection::Connection;
use super::load::{STARTERS, Tally, start_all};
use super::payload::payload;
use super::settle::settle;
use super::target::Target;
use super::throughput::prefix;
use super::{Error, documents};

const INPUT_BYTES: u32 = 128;

/// Numbers of executions that are stored before the measurement.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Prefill {
    pub open: u32,
    pub finished: u32,
}

impl Prefill {
    /// Starts the executions and waits for compaction. Returns the tally of failed starts.
    pub(super) async fn store(self, node: &Target) -> Result<Arc<Tally>, Error> {
        let (connection, tally) = (Connection::open(node, STARTERS).await?, Arc::new(Tally::new()));
        for (document, count) in [(documents::finished(), self.finished), (documents::open(), self.open)] {
            connection.caller(0).register(&document).await?;
            let prefix = prefix();
            let starts = (0..count).map(move |number| {
                let id = format!("{prefix}-{number}");
                let input = payload(Some(INPUT_BYTES), &id);
                (id, input)
            });
            start_all(&connection, STARTERS, &document.name, starts, &tally).await;
        }
        settle(node).await?;
        Ok(tally)
    }
}
