//! Reads a page of a run's history.

use orbit_raft::internal::{GroupHandle, block_in_place};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::read;
use crate::storage::read::history::{EventFilter, HistoryPage, WireEvent, filtered_history};

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<GetHistory>();
}

impl ShardClient {
    pub(crate) async fn history(
        &self,
        id: &str,
        run: Option<u32>,
        from: u64,
        limit: usize,
        filter: Option<EventFilter>,
    ) -> Result<HistoryPage> {
        let EventPage { run, events, next } = self.read(GetHistory { id: id.into(), run, from, limit, filter }).await?;
        let events = events.into_iter().map(|event| event.0).collect();
        Ok(HistoryPage { execution_id: id.into(), run, events, next })
    }
}

#[derive(Serialize, Deserialize)]
struct GetHistory {
    id: String,
    run: Option<u32>,
    from: u64,
    limit: usize,
    filter: Option<EventFilter>,
}

#[derive(Serialize, Deserialize)]
struct EventPage {
    run: u32,
    events: Vec<WireEvent>,
    next: Option<u64>,
}

impl ShardRead for GetHistory {
    const NAME: &'static str = "execution.history";
    type Output = EventPage;

    async fn run(&self, replica: &LocalReplica) -> Result<EventPage> {
        let Self { ref id, run, from, limit, ref filter } = *self;
        let page = |group: &GroupHandle| {
            let run = read::run_number(group, id, run)?;
            match filter {
                None => read::history(group, id, run, from, limit),
                Some(filter) => block_in_place(|| filtered_history(group, id, run, from, limit, filter)),
            }
        };
        let HistoryPage { run, events, next, .. } = replica.read(page).await?;
        Ok(EventPage { run, events: events.into_iter().map(WireEvent).collect(), next })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<GetHistory>(
            "execution.history",
            r#"{"id": "x", "run": 1, "from": 2, "limit": 1, "filter": {"unit": "a", "omit_payloads": true}}"#,
            r#"{"run": 1, "events": [[2, "0x0108011a00"]], "next": 3}"#,
        );
    }
}
