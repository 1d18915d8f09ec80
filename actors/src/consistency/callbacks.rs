//! Checks topics, subscriptions and completion tokens.
//!
//! A link to another shard is checked by reading in the order in which its messages travel: the local row and outbox,
//! then the other shard's row and outbox, then the local row again. The link is reported as broken only if no message
//! was in transit and the local row has not changed.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::position;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{CompletionRecord, KeyedSignalRecord, KeyedSignalState, Subscription, TopicState};
use serde::{Deserialize, Serialize};
use workflow::internal::working::{Facts, RowKind};

use super::{Findings, Rule, Scope};
use crate::correlation;
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::{ShardId, shard_of};
use crate::routing::{LocalReplica, Router, ShardRead};
use crate::storage::correlation::{self as stored, Kind, decode};
use crate::storage::{completions, table};

const CHUNK_ROWS: usize = 500;

/// A row that needs a counterpart on another shard.
#[derive(Debug)]
struct Link {
    wait: Subscription,
    /// The addresses of this side and of the other one.
    ends: [String; 2],
    /// The key of the row that the other shard must have. `None` for an offer, which requires a message in transit
    /// instead of a row.
    counterpart: Option<Vec<u8>>,
    /// The keys and values of this shard's rows for the link. Any change to the link changes at least one of them.
    rows: Vec<(Vec<u8>, Option<Bytes>)>,
    fault: &'static str,
}

#[derive(Debug, Default)]
pub(crate) struct CallbackCheck {
    links: Vec<Link>,
}

/// Checks that a run has exactly the subscriptions that its state requires.
pub(super) fn check_run(reader: &Reader<'_>, facts: &Facts<'_>, findings: &mut Findings) -> Result<()> {
    let (id, head) = (facts.execution_id, &facts.state.head);
    if head.force {
        return Ok(());
    }
    let range = KeyRange::prefix(&stored::subscription_key(id, head, ""));
    let mut stored: BTreeMap<_, _> = reader.range(&range, usize::MAX).map_err(of_storage)?.into_iter().collect();
    let at = Scope::run(id, head.run);
    for wait in facts.state.units.unresolved().filter_map(|(unit, _)| correlation::subscription(facts, unit)) {
        if stored.remove(&stored::subscription_key_of(&wait)[..]) != Some(table::encode(&wait)) {
            findings.add(Rule::Callback, at, &wait.unit, "an open keyed wait", "its subscription");
        }
    }
    for key in stored.keys() {
        findings.add(Rule::Callback, at, key[range.from.len()..].escape_ascii(), "a subscription", "its open wait");
    }
    Ok(())
}

impl CallbackCheck {
    /// Checks a chunk of the adjacent tables of topics and completion tokens. Returns the key at which to continue.
    pub(super) fn scan_chunk(
        &mut self,
        reader: &Reader<'_>,
        from: Vec<u8>,
        findings: &mut Findings,
    ) -> Result<Option<Vec<u8>>> {
        let mut keys = Vec::new();
        let scanned = reader.scan(&KeyRange { from: from.max(stored::all().from), ..completions::all() }, |key, _| {
            keys.push(key.to_vec());
            if keys.len() > CHUNK_ROWS { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        scanned.map_err(of_storage)?;
        for key in keys.iter().take(CHUNK_ROWS) {
            let found = match self.is_consistent(reader, key) {
                Ok(true) => continue,
                Ok(false) => "a row of a correlation key or completion token that others contradict".to_owned(),
                Err(error) => error.message,
            };
            findings.add(Rule::Callback, Scope::SHARD, key.escape_ascii(), found, "readable rows that agree");
        }
        Ok(keys.into_iter().nth(CHUNK_ROWS))
    }

    fn is_consistent(&mut self, reader: &Reader<'_>, key: &[u8]) -> Result<bool> {
        let row = get(reader, key)?.unwrap_or_default();
        match stored::key_parts(key) {
            Some((Kind::State, topic)) => self.check_state(reader, topic, decode(&row)?),
            Some((Kind::Wait, _)) => {
                let wait: Subscription = decode(&row)?;
                let has_state = get(reader, &Kind::State.key(&[&wait.topic]))?.is_some();
                let counterpart = Some(stored::subscription_key_of(&wait));
                self.link_from_owner(reader, wait, counterpart, "a wait that has ended").map(|()| has_state)
            }
            Some((Kind::Subscription, _)) => {
                let wait: Subscription = decode(&row)?;
                let ends = [wait.execution_id.clone(), stored::address(&wait.topic)];
                let (counterpart, position) = (stored::wait_keys(&wait).next(), position(ends[0].as_bytes()));
                let rows = vec![(position.clone(), get(reader, &position)?), (key.to_vec(), Some(row))];
                let fault = "a wait that its key's shard does not know";
                self.add_link(reader, Link { wait, ends, counterpart, rows, fault }).map(|()| true)
            }
            Some(_) => stored::signal_parts(key).map_or(Ok(false), |(topic, id)| check_signal(reader, topic, id)),
            None => {
                let record: CompletionRecord = table::decode("completion tokens", &row).map_err(of_storage)?;
                let Some((id, run)) = completions::key_parts(key) else { return Ok(false) };
                Ok(get(reader, &table::run_state(id, run, RowKind::HandOver, &record.seq.to_be_bytes()))?.is_some())
            }
        }
    }

    fn check_state(&mut self, reader: &Reader<'_>, topic: &[u8], state: TopicState) -> Result<bool> {
        let (mut waits, mut offers, mut has_match) = (0, 0, false);
        let counted = reader.scan(&Kind::Wait.range(&[topic]), |_, _| {
            waits += 1;
            ControlFlow::Continue(())
        });
        counted.map_err(of_storage)?;
        for queued in state.queue {
            if get(reader, &Kind::Signal.key(&[topic, &queued.id]))?.is_none() {
                return Ok(false);
            }
            has_match |= has_rows(reader, &Kind::Wait.range(&[topic, queued.name.as_bytes(), &[0]]))?;
            if let Some(wait) = queued.offered_to {
                offers += 1;
                self.link_from_owner(reader, wait, None, "an offer of a signal that gets no receipt")?;
            }
        }
        Ok(waits == state.waits && (u32::from(has_match)..=1).contains(&offers))
    }

    fn link_from_owner(
        &mut self,
        reader: &Reader<'_>,
        wait: Subscription,
        counterpart: Option<Vec<u8>>,
        fault: &'static str,
    ) -> Result<()> {
        let (ends, key) = ([stored::address(&wait.topic), wait.execution_id.clone()], Kind::State.key(&[&wait.topic]));
        let rows = vec![(key.clone(), get(reader, &key)?)];
        self.add_link(reader, Link { wait, ends, counterpart, rows, fault })
    }

    fn add_link(&mut self, reader: &Reader<'_>, link: Link) -> Result<()> {
        if !is_sending_to(reader, &link.ends[1])? {
            self.links.push(link);
        }
        Ok(())
    }

    /// Looks up the other side of each link of the last chunk.
    pub(crate) async fn check_links(&mut self, router: Arc<Router>, findings: &mut Findings) -> Result<()> {
        let mut by_shards = BTreeMap::<[ShardId; 2], Vec<Link>>::new();
        for link in self.links.drain(..) {
            by_shards
                .entry(link.ends.each_ref().map(|end| shard_of(end, router.shard_count())))
                .or_default()
                .push(link);
        }
        for ([own, other], links) in by_shards {
            let wanted =
                links.iter().map(|link| (link.counterpart.clone().map(Bytes::from), link.ends[0].clone())).collect();
            let found = router.shard_at(other).read(FindCounterparts { links: wanted }).await?;
            let suspects: Vec<_> =
                links.into_iter().zip(found).filter(|(_, found)| !found).map(|(link, _)| link).collect();
            if !suspects.is_empty() {
                router
                    .local_replica(own)?
                    .read_current_rows(|reader| report_unchanged(reader, suspects, findings))
                    .await?;
            }
        }
        Ok(())
    }
}

/// A read that returns, for each link, whether the shard has the counterpart row or is sending a message to the given
/// address.
#[derive(Serialize, Deserialize)]
pub(super) struct FindCounterparts {
    links: Vec<(Option<Bytes>, String)>,
}

impl ShardRead for FindCounterparts {
    const NAME: &'static str = "check.callbacks";
    type Output = Vec<bool>;

    async fn run(&self, replica: &LocalReplica) -> Result<Vec<bool>> {
        let find = |reader: &Reader<'_>, (key, address): &(Option<Bytes>, String)| {
            Ok(key.as_ref().map_or(Ok(None), |key| get(reader, key))?.is_some() || is_sending_to(reader, address)?)
        };
        replica.read_current_rows(|reader| self.links.iter().map(|link| find(reader, link)).collect()).await
    }
}

fn report_unchanged(reader: &Reader<'_>, suspects: Vec<Link>, findings: &mut Findings) -> Result<()> {
    for Link { wait, rows, fault, .. } in suspects {
        let current = rows.iter().map(|(key, _)| Ok((key.clone(), get(reader, key)?))).collect::<Result<Vec<_>>>()?;
        if current == rows {
            let at = Scope::run(&wait.execution_id, wait.run);
            findings.add(Rule::Callback, at, &wait.unit, fault, "its counterpart, or a message in transit");
        }
    }
    Ok(())
}

/// True if a signal's record, payload, index row and queue entry agree.
fn check_signal(reader: &Reader<'_>, topic: &[u8], id: &[u8]) -> Result<bool> {
    let Some(row) = get(reader, &Kind::Signal.key(&[topic, id]))? else { return Ok(false) };
    let record: KeyedSignalRecord = decode(&row)?;
    let state: TopicState = table::get(reader, "topics", &Kind::State.key(&[topic]))?.unwrap_or_default();
    let is_queued = record.state() == KeyedSignalState::Queued;
    let is_indexed = get(reader, &stored::undelivered_key(topic, id, &record))?.is_some();
    Ok(is_queued == state.queue.iter().any(|queued| queued.id == id)
        && is_queued == get(reader, &Kind::Payload.key(&[topic, id]))?.is_some()
        && is_indexed == (record.state() != KeyedSignalState::Delivered))
}

fn is_sending_to(reader: &Reader<'_>, address: &str) -> Result<bool> {
    has_rows(reader, &table::outbox_of(table::slot(address)))
}

fn has_rows(reader: &Reader<'_>, range: &KeyRange) -> Result<bool> {
    Ok(!reader.range(range, 1).map_err(of_storage)?.is_empty())
}

fn get(reader: &Reader<'_>, key: &[u8]) -> Result<Option<Bytes>> {
    reader.get(key).map_err(of_storage)
}
