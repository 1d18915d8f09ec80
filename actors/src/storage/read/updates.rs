//! Reads the next updates of a live stream from one snapshot: events first, then heartbeat details or the end.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::HeldRow;
use serde::{Deserialize, Serialize};
use workflow::internal::working::Recorded;
use workflow::state::RunStatus;
use workflow::value::Payload;
use xxhash_rust::xxh3::xxh3_64;

use super::history::{clear_payloads, decode_events, seq_of, wire_event, without_secrets};
use super::not_found;
use crate::api::StatusWord;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::storage::payloads::{event_outline, logical_bytes};
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::table;
use crate::wire_format::constant;

/// A page ends with the update that reaches one of these limits.
const PAGE_BYTES: usize = 64 << 10;
const PAGE_EVENTS: usize = 128;

/// A message of a live stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update {
    /// Run number.
    pub run: u32,
    /// Sequence number of this event, or of the last event before this update.
    pub seq: u64,
    /// The content.
    pub kind: UpdateKind,
}

/// The content of an [`Update`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum UpdateKind {
    /// A history event.
    Event(#[serde(with = "wire_event")] Box<Recorded>),
    /// New heartbeat details.
    Heartbeat {
        /// The key of the running task.
        unit: String,
        /// Its latest details.
        details: Payload,
    },
    /// The execution has finished.
    End {
        /// The final status.
        #[serde(deserialize_with = "constant")]
        status: StatusWord,
    },
}

/// The progress of a stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StreamCursor {
    pub(crate) id: String,
    /// The workflow and the creation time distinguish the execution from a later one with its id.
    pub(crate) workflow: String,
    created_at_ms: u64,
    omit_payloads: bool,
    pub(crate) run: u32,
    /// The last event read.
    pub(crate) seq: u64,
    /// The applied log index at the last read.
    pub(crate) log_index: u64,
    /// Hash of the details last read, by the sequence number of the task's dispatch.
    details: BTreeMap<u64, u64>,
    /// The sequence number of the oldest dispatch that may be in flight. Scans start here, to skip the tombstones of
    /// earlier dispatches.
    oldest_dispatch: u64,
    /// The dispatch at which a full page interrupted the scan of details.
    next_dispatch: Option<u64>,
}

/// Updates, with the cursor after them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UpdatePage {
    pub(crate) updates: Vec<Update>,
    pub(crate) cursor: StreamCursor,
    /// True if further updates need another commit.
    pub(crate) is_current: bool,
    /// Work spent on finding details: one per running task, and one per 16 KiB.
    pub(crate) scan_cost: usize,
}

pub(crate) fn applied_index(reader: &Reader<'_>) -> Result<u64> {
    Ok(reader.applied().map_err(of_storage)?.map_or(0, |applied| applied.log_id.index))
}

impl StreamCursor {
    pub(crate) fn open(reader: &Reader<'_>, request: &pb::StreamExecutionRequest) -> Result<Self> {
        let run = RunSnapshot::open(reader, &request.execution_id, request.run)?;
        let (head, seq) = (run.head(), request.from.unwrap_or(1).saturating_sub(1));
        if seq > head.seq {
            let message = format!("run {} has no event {seq}; `from` can be at most {}", head.run, head.seq + 1);
            return Err(Error::new(Code::InvalidRequest, message));
        }
        Ok(Self {
            id: request.execution_id.clone(),
            workflow: run.record().workflow.clone(),
            created_at_ms: head.first_created_at_ms,
            omit_payloads: request.omit_payloads,
            run: head.run,
            seq,
            log_index: applied_index(reader)?,
            details: BTreeMap::new(),
            oldest_dispatch: 0,
            next_dispatch: None,
        })
    }

    /// Reads the next page from a snapshot that has applied the log up to `log_index`.
    pub(crate) fn read(&self, reader: &Reader<'_>, log_index: u64) -> Result<UpdatePage> {
        let run = RunSnapshot::open(reader, &self.id, Some(self.run))?;
        if run.head().first_created_at_ms != self.created_at_ms || run.record().workflow != self.workflow {
            return Err(not_found(&self.id, Some(self.run)));
        }
        let cursor = Self { log_index, ..self.clone() };
        let mut page = UpdatePage { updates: Vec::new(), cursor, is_current: false, scan_cost: 0 };
        if self.seq < run.head().seq {
            page.add_events(reader)?;
        }
        match run.head().status {
            _ if page.cursor.seq < run.head().seq => {}
            RunStatus::Running => page.add_details(reader, &run)?,
            // Versions up to 0.3.0 could store the end of a run without the start of the next.
            RunStatus::Continued if run.latest_run == self.run => page.is_current = true,
            RunStatus::Continued => {
                let (run, details) = (self.run + 1, BTreeMap::new());
                page.cursor = Self { run, seq: 0, details, oldest_dispatch: 0, next_dispatch: None, ..page.cursor };
            }
            _ => page.push(UpdateKind::End { status: run.summary()?.status }),
        }
        Ok(page)
    }
}

impl UpdatePage {
    fn push(&mut self, kind: UpdateKind) {
        self.updates.push(Update { run: self.cursor.run, seq: self.cursor.seq, kind });
    }

    fn add_events(&mut self, reader: &Reader<'_>) -> Result<()> {
        let StreamCursor { ref id, run, seq, omit_payloads, .. } = self.cursor;
        let range = KeyRange { from: key::event(id.as_bytes(), run, seq + 1), to: key::events(id.as_bytes(), run).to };
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let scanned = reader.scan(&range, |key, row| {
            bytes += if omit_payloads { row.len() } else { logical_bytes(row) };
            rows.push((seq_of(key), row.to_vec()));
            let is_full = bytes >= PAGE_BYTES || rows.len() >= PAGE_EVENTS;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        scanned.map_err(of_storage)?;
        if rows.first().is_none_or(|(first, _)| *first != seq + 1) {
            return Err(of_storage("an event is missing"));
        }
        let outline = |(seq, row): &(u64, Vec<u8>)| -> Result<Recorded> {
            let mut recorded = event_outline(*seq, row)?;
            clear_payloads(&mut recorded.event);
            Ok(without_secrets(recorded))
        };
        let events: Result<Vec<_>> =
            if omit_payloads { rows.iter().map(outline).collect() } else { decode_events(reader, (id, run), &rows) };
        for recorded in events? {
            self.cursor.seq = recorded.seq;
            self.push(UpdateKind::Event(Box::new(recorded)));
        }
        Ok(())
    }

    /// Adds the changed details of running tasks. The next page continues the scan, so that no task starves.
    fn add_details(&mut self, reader: &Reader<'_>, run: &RunSnapshot<'_>) -> Result<()> {
        let cursor = &mut self.cursor;
        let key = |seq| table::in_flight(&cursor.id, cursor.run, seq);
        let range = KeyRange { from: key(cursor.oldest_dispatch), to: key(u64::MAX) };
        let mut running = BTreeMap::new();
        let scanned = reader.scan(&range, |key, row| {
            running.insert(seq_of(key), table::decode::<HeldRow>("in flight", row).map(|row| row.unit));
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)?;
        cursor.details.retain(|dispatch, _| running.contains_key(dispatch));
        cursor.oldest_dispatch = running.keys().next().copied().unwrap_or(cursor.seq);
        let (resumed_at, mut bytes) = (cursor.next_dispatch.take(), 0);
        for (dispatch, unit) in running.split_off(&resumed_at.unwrap_or(0)) {
            if bytes >= PAGE_BYTES {
                self.cursor.next_dispatch = Some(dispatch);
                return Ok(());
            }
            let unit = unit.map_err(of_storage)?;
            self.scan_cost += 1;
            let Some(details) = run.heartbeat_details(&unit)? else { continue };
            self.scan_cost += details.len() >> 14;
            let hash = xxh3_64(details.as_str().as_bytes());
            if self.cursor.details.insert(dispatch, hash) != Some(hash) {
                bytes += size_of::<Update>() + unit.len() + details.len();
                self.push(UpdateKind::Heartbeat { unit, details });
            }
        }
        self.is_current = resumed_at.is_none();
        Ok(())
    }
}
