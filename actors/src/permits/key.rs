//! The holders and waiters of one limit key during one commit of its owner.
//!
//! Requests from different shards arrive in any order. A new execution therefore waits until a barrier has shown that
//! no older request is under way. Only then is it granted a permit, skipped, or allowed to cancel another.

use std::collections::BTreeMap;

use bytes::Bytes;
use orbit_raft::Write;
use orbit_raft::failpoint::named as failpoints;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    LimitKey, LimitKeyState, Message, PermitAction, PermitRequest, PermitResponse, PermitRow, WhenFull,
};
use workflow::internal::CollectTree;
use workflow::internal::working::LimitCancel;

use super::bucket::Bucket;
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::limit::{Catalog, INVALID_KEY, Limit, address};
use crate::storage::permits::{self, Role};
use crate::storage::table::{self, delete, put};

mod debounce;
mod fair;
mod timeout;

/// Minimum time between the commits that a rate causes. High rates get several permits per commit.
const GRANT_INTERVAL_MS: u64 = 20;
/// Idle keys are deleted at multiples of this time, so that they share commits.
const CLEANUP_INTERVAL_MS: u64 = 1_000;
/// A key that waits for a barrier is opened at this interval, so that a new leader finds it.
const BARRIER_RECHECK_MS: u64 = 1_000;
/// Maximum undecided waiters per key. Beyond it, the oldest stop waiting for the barrier.
const UNDECIDED_MAX: usize = 1_000;
/// Additional waiters that are read to find the first among executions of the same millisecond.
const TIES_MAX: u64 = 16;
/// Maximum additional waiters that are read to find the oldest, because the queue is sorted by priority.
const VICTIMS_MAX: u64 = 1_000;

/// The outcome of a request, for metrics.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome {
    Granted { waited_ms: u64 },
    Cancelled,
}

/// A holder or waiter row that this commit has read or changed.
#[derive(Debug)]
struct Edit {
    stored: Option<PermitRow>,
    row: Option<PermitRow>,
}

pub(super) struct OpenKey<'a> {
    reader: &'a Reader<'a>,
    key: LimitKey,
    /// `None` if the limit was deleted or replaced. Every request is then granted.
    pub(super) limit: Option<&'a Limit>,
    revision: u64,
    concurrency: u64,
    bucket: Option<Bucket>,
    now_ms: u64,
    pub(super) stored: Option<LimitKeyState>,
    pub(super) state: LimitKeyState,
    edits: BTreeMap<Vec<u8>, Edit>,
    pub(super) responses: Vec<(Message, Outcome)>,
}

impl<'a> OpenKey<'a> {
    pub(super) fn open(reader: &'a Reader<'a>, catalog: &'a Catalog, key: LimitKey, now_ms: u64) -> Result<Self> {
        let stored: Option<LimitKeyState> = table::get(reader, "permits", &permits::state_key(&key))?;
        let (limit, mut state) = (catalog.by_id(key.limit_id), stored.clone().unwrap_or_default());
        let capacity = limit.map(|limit| limit.capacity(&key.key)).unwrap_or_default();
        Ok(Self {
            reader,
            key,
            limit,
            revision: catalog.revision,
            concurrency: capacity.concurrency.map_or(u64::MAX, u64::from),
            bucket: Bucket::open(&capacity, &mut state, now_ms),
            now_ms,
            stored,
            state,
            edits: BTreeMap::new(),
            responses: Vec::new(),
        })
    }

    pub(super) fn handle(&mut self, request: &PermitRequest, cluster_format: u32) -> Result<()> {
        let mut row = PermitRow { claimant: request.claimant.clone(), ticket: request.ticket, ..PermitRow::default() };
        if request.is_unstarted {
            row.is_unstarted = true;
            self.state.oldest_unstarted_ms = self.state.oldest_unstarted_ms.min(since_ms(&row));
        }
        if request.key_error.is_some() {
            self.state.key_error.clone_from(&request.key_error);
        }
        if matches!(request.action(), PermitAction::Acquire | PermitAction::Enqueue)
            && self.limit.is_some_and(|limit| limit.record.workflow.is_some())
            && cluster_format >= format::CREATION_ORDER
            && !failpoints::is_active(failpoints::ORDER_BY_ARRIVAL)
        {
            self.state.newest_ms = self.state.newest_ms.max(since_ms(&row));
            if request.action() == PermitAction::Acquire {
                self.state.arrivals += 1;
                row.arrival = self.state.arrivals;
            }
        }
        match request.action() {
            PermitAction::Acquire | PermitAction::Enqueue | PermitAction::AcquireNested => {
                self.acquire(row, request.action())?;
            }
            PermitAction::Adopt => self.insert(Role::Holder, PermitRow { granted_at_ms: self.now_ms, ..row })?,
            PermitAction::Use => {
                if let Some(holder) = self.remove(Role::Holder, &row)? {
                    self.insert(Role::Holder, PermitRow { reserves_token: false, ..holder })?;
                    self.bucket.iter().for_each(|bucket| bucket.spend(&mut self.state));
                }
            }
            PermitAction::Release => {
                if self.remove(Role::Holder, &row)?.is_none() {
                    self.remove(Role::Waiter, &row)?;
                    let released = position(&row);
                    self.state.undecided.retain(|position| *position != released);
                }
            }
            PermitAction::Unspecified => return Err(of_storage("unsupported permit request")),
        }
        Ok(())
    }

    fn acquire(&mut self, row: PermitRow, action: PermitAction) -> Result<()> {
        self.bucket.iter().for_each(|bucket| bucket.arrive(&mut self.state));
        if action == PermitAction::AcquireNested && self.free_permits() <= self.queued() {
            let reason = format!("{} is full and an ancestor holds a permit, so waiting could deadlock", self.name());
            self.respond(&row, Some(reason));
            return Ok(());
        }
        if action == PermitAction::Acquire && !matches!(self.policy(), WhenFull::Queue | WhenFull::Unspecified) {
            self.state.undecided.push(position(&row).into());
        }
        self.insert(Role::Waiter, row)
    }

    fn policy(&self) -> WhenFull {
        self.limit.map_or(WhenFull::Queue, |limit| limit.record.when_full())
    }

    /// Number of waiters, without the undecided ones.
    fn queued(&self) -> u64 {
        self.state.waiting.saturating_sub(self.state.undecided.len() as u64)
    }

    /// True if the request of an execution that is older than some waiter may still be under way.
    pub(super) fn needs_barrier(&self) -> bool {
        self.limit.is_some() && self.state.waiting > 0 && self.state.ordered_until_ms < self.state.newest_ms
    }

    pub(super) fn order_until(&mut self, time_ms: u64) {
        self.state.ordered_until_ms = self.state.ordered_until_ms.max(time_ms);
    }

    fn is_ordered(&self, since_ms: u64) -> bool {
        !self.needs_barrier() || since_ms <= self.state.ordered_until_ms
    }

    fn name(&self) -> String {
        let name = self.limit.map_or("", |limit| &limit.name);
        match self.key.key.as_str() {
            "" => name.to_owned(),
            key => format!("{name} (key {key:?})"),
        }
    }

    /// The reason for cancelling `loser` in favour of the execution at this position.
    fn replaced_by(&self, loser: &PermitRow, position: &[u8]) -> Result<String> {
        let mut successor = None;
        for key in [Role::Waiter, Role::Holder].map(|role| permits::permit_key(role, &self.key, position)) {
            let row = match self.edits.get(&key) {
                Some(edit) => edit.row.clone(),
                None => table::get::<PermitRow>(self.reader, "permits", &key)?,
            };
            successor = successor.or(row.filter(|row| row.ticket != loser.ticket).and_then(|row| row.claimant));
        }
        let successor = successor.as_ref().map(|claimant| claimant.execution_id.as_str());
        Ok(LimitCancel::Replaced { limit: &self.name(), successor }.to_string())
    }

    fn free_permits(&self) -> u64 {
        let extra = self.state.waiting > 1 && failpoints::is_active(failpoints::PERMIT_OVER_ADMITTED);
        self.concurrency.saturating_add(extra.into()).saturating_sub(self.state.held)
    }

    fn grantable(&self) -> u64 {
        self.free_permits().min(self.bucket.map_or(u64::MAX, |bucket| bucket.available(&self.state)))
    }

    /// Grants up to `grants_max` permits, and sets the time at which the key must be opened again.
    pub(super) fn settle(&mut self, grants_max: u64) -> Result<()> {
        self.apply_policy()?;
        let count = self.grantable().min(grants_max);
        let is_fair = self.limit.is_some_and(|limit| limit.record.fair);
        let waiters = if is_fair { self.next_in_turn(count as usize)? } else { self.next_by_age(count)? };
        let is_blocked = count > 0 && waiters.is_empty() && (self.needs_barrier() || self.held_until_ms().is_some());
        for waiter in waiters {
            self.remove(Role::Waiter, &waiter)?;
            let holder = PermitRow { granted_at_ms: self.now_ms, reserves_token: self.bucket.is_some(), ..waiter };
            self.respond(&holder, None);
            self.insert(Role::Holder, holder)?;
        }
        // Waiters to which the next commit grants a permit must not time out in this one.
        if is_blocked || self.grantable() == 0 {
            self.expire(grants_max as usize)?;
        }
        let expiry_ms = self.expiry_ms().filter(|_| self.state.waiting > 0);
        let timers = [self.held_until_ms(), expiry_ms.map(|ms| ms.max(self.now_ms + GRANT_INTERVAL_MS))];
        let recheck_ms = self.needs_barrier().then_some(self.now_ms + BARRIER_RECHECK_MS);
        self.state.due_ms =
            [self.due_ms().filter(|_| !is_blocked), recheck_ms].into_iter().chain(timers).flatten().min();
        Ok(())
    }

    /// The first waiters whose place in the order is known.
    fn next_by_age(&mut self, count: u64) -> Result<Vec<PermitRow>> {
        let ties = if count > 0 && self.state.arrivals > 0 { TIES_MAX } else { 0 };
        let mut waiters = self.first(Role::Waiter, count + ties)?;
        if let Some(first) = waiters.first() {
            self.state.queue_start = position(first).into();
        }
        waiters.sort_by_key(|row| (row.claimant.as_ref().map(|own| own.priority), since_ms(row), row.arrival));
        waiters.retain(|row| !self.is_held_back(row));
        waiters.truncate(count as usize);
        waiters.retain(|row| self.is_ordered(since_ms(row)));
        Ok(waiters)
    }

    fn due_ms(&self) -> Option<u64> {
        if self.state.waiting == 0 {
            let full_at_ms = self.bucket.map(|_| self.state.full_at_us.div_ceil(1_000))?;
            let is_refilling = self.state.held == 0 && full_at_ms > self.now_ms;
            return is_refilling.then(|| full_at_ms.next_multiple_of(CLEANUP_INTERVAL_MS));
        }
        if self.grantable() > 0 {
            return Some(self.now_ms);
        }
        let next_ms = self.bucket.filter(|_| self.free_permits() > 0)?.next_token_ms(&self.state)?;
        Some(next_ms.max(self.now_ms + GRANT_INTERVAL_MS))
    }

    /// Applies `when_full` to the undecided waiters whose place in the order is known, oldest first.
    fn apply_policy(&mut self) -> Result<()> {
        let mut positions = std::mem::take(&mut self.state.undecided);
        if !failpoints::is_active(failpoints::ORDER_BY_ARRIVAL) {
            positions.sort_by_key(|position| permits::since_ms(position));
        }
        if let Some(surplus) = positions.iter().rev().nth(UNDECIDED_MAX).filter(|_| self.needs_barrier()) {
            self.order_until(permits::since_ms(surplus));
        }
        (positions, self.state.undecided) =
            positions.into_iter().partition(|at| self.is_ordered(permits::since_ms(at)));
        match self.policy() {
            WhenFull::Skip => {
                for position in self.beyond(self.grantable(), self.queued(), &positions)? {
                    if let Some(row) = self.replace(Role::Waiter, position, None)? {
                        self.respond(&row, Some(LimitCancel::Skipped { limit: &self.name() }.to_string()));
                    }
                }
                Ok(())
            }
            WhenFull::CancelRunning if self.concurrency > 0 => self.cancel_oldest(&positions),
            // Executions whose key has failed are unrelated, so none stands for another.
            WhenFull::Debounce if self.key.key != INVALID_KEY => self.debounce(positions),
            _ => Ok(()),
        }
    }

    /// The new waiters that did not fit into `capacity` when they were created. Each of them then frees one place.
    ///
    /// `demand` includes all decided waiters. A request that always queues, such as a redrive, does not count against
    /// a waiter that was created before it, even if that request already holds a permit.
    fn beyond<'p>(&self, capacity: u64, demand: u64, new: &'p [Bytes]) -> Result<Vec<&'p Bytes>> {
        if new.is_empty() || demand <= capacity {
            return Ok(Vec::new());
        }
        let mut others = Vec::new();
        if self.state.arrivals > 0 && self.queued() > new.len() as u64 {
            others = self.first(Role::Waiter, new.len() as u64 + VICTIMS_MAX)?;
        }
        // A request that arrives after its place in the order was passed may find later ones among the holders.
        let ordered_until_ms = self.stored.as_ref().map_or(0, |stored| stored.ordered_until_ms);
        if self.state.arrivals > 0 && permits::since_ms(&new[0]) < ordered_until_ms {
            others.extend(self.first(Role::Holder, VICTIMS_MAX)?);
        }
        let only_queued = others.iter().filter(|row| row.arrival == 0 && !row.is_cancelled);
        let queued_at_ms: Vec<_> = only_queued.map(since_ms).collect();
        let mut excess = Vec::new();
        for (position, newer) in new.iter().zip((0..new.len()).rev()) {
            let later = queued_at_ms.iter().filter(|at_ms| **at_ms > permits::since_ms(position)).count();
            if demand.saturating_sub((newer + later + excess.len()) as u64) > capacity {
                excess.push(position);
            }
        }
        Ok(excess)
    }

    /// Cancels the oldest execution for each new waiter that does not fit. That may be the new waiter itself.
    fn cancel_oldest(&mut self, new: &[Bytes]) -> Result<()> {
        let wanted = (self.state.held + self.queued()).saturating_sub(self.state.cancelled);
        let excess = self.beyond(self.concurrency, wanted, new)?.len() as u64;
        if excess == 0 {
            return Ok(());
        }
        let (mut rows, unsorted) = (Vec::new(), self.state.undecided.len() as u64 + self.concurrency.min(VICTIMS_MAX));
        for (role, further) in [(Role::Holder, TIES_MAX), (Role::Waiter, unsorted)] {
            let first = self.first(role, self.state.cancelled + excess + further)?;
            rows.extend(first.into_iter().filter(|row| !row.is_cancelled).map(|row| (role, row)));
        }
        let is_by_age = !failpoints::is_active(failpoints::ORDER_BY_ARRIVAL);
        let ranks: BTreeMap<&[u8], usize> = new.iter().map(|position| &position[..]).zip(0..).collect_tree();
        rows.sort_by_cached_key(|(_, row)| {
            (is_by_age.then(|| since_ms(row)), row.arrival, ranks.get(&position(row)[..]).copied())
        });
        for (role, row) in rows.into_iter().take(excess as usize) {
            self.respond(&row, Some(self.replaced_by(&row, new.last().map_or(&[], |newest| newest))?));
            self.insert(role, PermitRow { is_cancelled: true, ..row })?;
        }
        Ok(())
    }

    fn respond(&mut self, row: &PermitRow, cancel_reason: Option<String>) {
        let claimant = row.claimant.clone().unwrap_or_default();
        let outcome = match cancel_reason {
            Some(_) => Outcome::Cancelled,
            None => Outcome::Granted { waited_ms: self.now_ms.saturating_sub(claimant.since_ms) },
        };
        let body = Some(Body::PermitResponse(PermitResponse {
            run: claimant.run,
            unit: claimant.unit,
            ticket: row.ticket,
            revision: self.revision,
            reserves_token: row.reserves_token,
            cancel_reason,
        }));
        self.responses.push((Message { to: claimant.execution_id, from: address(&self.key), body }, outcome));
    }

    // ---- rows

    /// True if the key needs no rows.
    pub(super) fn is_idle(&self) -> bool {
        self.state.held == 0 && self.state.waiting == 0 && self.state.due_ms.is_none()
    }

    pub(super) fn add_writes(&self, writes: &mut Vec<Write>) {
        for (key, edit) in self.edits.iter().filter(|(_, edit)| edit.row != edit.stored) {
            writes.push(table::put_or_delete(key.clone(), edit.row.as_ref()));
        }
        let state = (!self.is_idle()).then_some(&self.state);
        if state != self.stored.as_ref() {
            writes.push(table::put_or_delete(permits::state_key(&self.key), state));
        }
        let stored_due_ms = self.stored.as_ref().and_then(|stored| stored.due_ms);
        if stored_due_ms != self.state.due_ms {
            writes.extend(stored_due_ms.map(|due_ms| delete(permits::due_key(due_ms, &self.key))));
            writes.extend(self.state.due_ms.map(|due_ms| put(permits::due_key(due_ms, &self.key), vec![1])));
        }
        writes.extend(self.responses.iter().map(|(message, _)| table::put_message(message)));
    }

    fn insert(&mut self, role: Role, row: PermitRow) -> Result<()> {
        let position = position(&row);
        if role == Role::Waiter && (self.state.waiting == 0 || position < self.state.queue_start) {
            self.state.queue_start = position.clone().into();
        }
        self.replace(role, &position, Some(row)).map(drop)
    }

    fn remove(&mut self, role: Role, row: &PermitRow) -> Result<Option<PermitRow>> {
        self.replace(role, &position(row), None)
    }

    /// Replaces a row and returns the previous one. Only this function changes the counters.
    fn replace(&mut self, role: Role, position: &[u8], row: Option<PermitRow>) -> Result<Option<PermitRow>> {
        let key = permits::permit_key(role, &self.key, position);
        let Edit { stored, row: previous } = match self.edits.remove(&key) {
            Some(edit) => edit,
            None => table::get(self.reader, "permits", &key).map(|row| Edit { stored: row.clone(), row })?,
        };
        let count = |counter: &mut u64, counts: fn(&PermitRow) -> bool| {
            let [added, removed] = [&row, &previous].map(|row| u64::from(row.as_ref().is_some_and(counts)));
            *counter = (*counter + added).saturating_sub(removed);
        };
        count(if role == Role::Holder { &mut self.state.held } else { &mut self.state.waiting }, |_| true);
        count(&mut self.state.reserved, |row| row.reserves_token);
        count(&mut self.state.cancelled, |row| row.is_cancelled);
        self.edits.insert(key, Edit { stored, row });
        Ok(previous)
    }

    /// The first holders or waiters, including the changes of this commit.
    fn first(&self, role: Role, count: u64) -> Result<Vec<PermitRow>> {
        let (stored_count, start) = match (self.stored.as_ref().filter(|_| count > 0), role) {
            (None, _) => (0, &[][..]),
            (Some(stored), Role::Holder) => (stored.held, &[][..]),
            (Some(stored), Role::Waiter) => (stored.waiting, &stored.queue_start[..]),
        };
        let all = permits::permits_from(role, &self.key, &[]);
        let edits = self.edits.range(all.from..all.to);
        let hidden = edits.clone().filter(|(_, edit)| edit.stored.is_some()).count() as u64;
        // Limit the scan to the number of stored rows, because many tombstones may follow the last row.
        let limit = stored_count.min(count + hidden) as usize;
        let mut rows = BTreeMap::new();
        if limit > 0 {
            let range = permits::permits_from(role, &self.key, start);
            for (key, row) in self.reader.range(&range, limit).map_err(of_storage)? {
                rows.insert(key.to_vec(), Some(table::decode("permits", &row).map_err(of_storage)?));
            }
        }
        rows.extend(edits.map(|(key, edit)| (key.clone(), edit.row.clone())));
        Ok(rows.into_values().flatten().take(count as usize).collect())
    }
}

fn position(row: &PermitRow) -> Vec<u8> {
    row.claimant.as_ref().map(|claimant| permits::position(claimant, row.ticket)).unwrap_or_default()
}

fn since_ms(row: &PermitRow) -> u64 {
    row.claimant.as_ref().map_or(0, |claimant| claimant.since_ms)
}
