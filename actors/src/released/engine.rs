//! Histories and streams with the released event type. They omit newer events and fields.

use orbit_raft::Environment;
use orbit_wire::api as pb;
use workflow::event::Recorded;
use workflow::value::Payload;

use super::history::HistoryPage;
use crate::engine::stream::ExecutionStream;
use crate::engine::{Engine, EngineCore};
use crate::error::Result;
use crate::storage::read::{history, updates};

impl history::HistoryPage {
    /// The page without newer events and fields.
    #[must_use]
    pub fn into_released(self) -> HistoryPage {
        let events = self.events.into_iter().filter_map(|recorded| recorded.into_released()).collect();
        HistoryPage { execution_id: self.execution_id, run: self.run, events, next: self.next }
    }
}

impl EngineCore {
    /// Like [`history_page`](Self::history_page), with released events.
    pub async fn history(&self, id: &str, run: Option<u32>, from: u64, limit: usize) -> Result<HistoryPage> {
        Ok(self.history_page(id, run, from, limit).await?.into_released())
    }

    /// Like [`filtered_history_page`](Self::filtered_history_page), with released events.
    pub async fn filtered_history(&self, request: &pb::GetHistoryRequest) -> Result<HistoryPage> {
        Ok(self.filtered_history_page(request).await?.into_released())
    }
}

impl<E: Environment> Engine<E> {
    /// See `EngineCore::history`.
    pub async fn history(&self, id: &str, run: Option<u32>, from: u64, limit: usize) -> Result<HistoryPage> {
        EngineCore::history(self, id, run, from, limit).await
    }
}

/// Like [`updates::Update`], with a released event.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Update {
    pub run: u32,
    pub seq: u64,
    pub kind: UpdateKind,
}

/// Like [`updates::UpdateKind`], with a released event.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub enum UpdateKind {
    Event(Box<Recorded>),
    Heartbeat { unit: String, details: Payload },
    End { status: &'static str },
}

impl ExecutionStream {
    /// Like [`next_update`](Self::next_update), with released events.
    pub async fn next(&mut self) -> Result<Option<Update>> {
        while let Some(updates::Update { run, seq, kind }) = self.next_update().await? {
            let kind = match kind {
                updates::UpdateKind::Event(recorded) => recorded.into_released().map(Box::new).map(UpdateKind::Event),
                updates::UpdateKind::Heartbeat { unit, details } => Some(UpdateKind::Heartbeat { unit, details }),
                updates::UpdateKind::End { status } => Some(UpdateKind::End { status }),
            };
            if let Some(kind) = kind {
                return Ok(Some(Update { run, seq, kind }));
            }
        }
        Ok(None)
    }
}
