//! The claims that one commit has read or changed. A failed read is reported when the commit is built.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use orbit_raft::Write;
use orbit_wire::engine::{Claim, LimitKey};
use workflow::command::Token;
use workflow::internal::CollectTree;

use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::limit::Catalog;
use crate::permits::Requests;
use crate::storage::{UnitRef, claims, table};

/// Approximate maximum bytes of requests per commit. The claim rows take about as much again.
const BYTES_MAX: usize = 512 << 10;
/// Like `BYTES_MAX`, for the claims of ended dispatches. This limit is higher, because a later review could not find
/// out when their workers stop.
const ENDED_BYTES_MAX: usize = 2 << 20;
/// Approximate maximum bytes of inputs on which one commit evaluates key expressions.
const INPUT_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
struct Edit {
    stored: Option<Claim>,
    claim: Option<Claim>,
}

impl Edit {
    fn waiting(&self) -> (bool, bool) {
        [&self.stored, &self.claim].map(|claim| claim.as_ref().and_then(claims::awaited).is_some()).into()
    }
}

#[derive(Debug, Default)]
pub(crate) struct ClaimBatch {
    catalog: Option<Arc<Catalog>>,
    oldest_revision: Option<u64>,
    edits: BTreeMap<Vec<u8>, Edit>,
    error: Option<Error>,
    pub(super) requests: Requests,
    /// Dispatches whose worker has finished or is lost.
    pub(super) stopped: Vec<Token>,
    /// The workflow permits of the ancestors of the child that is being started.
    pub(crate) ancestor_permits: Vec<LimitKey>,
}

impl ClaimBatch {
    pub(crate) fn is_full(&self) -> bool {
        self.requests.bytes >= BYTES_MAX || self.requests.input_bytes >= INPUT_BYTES_MAX
    }

    pub(super) fn is_full_for_ended_dispatches(&self) -> bool {
        self.requests.bytes >= ENDED_BYTES_MAX
    }

    /// True if a review for newer limits began after this commit was decided. That review may have missed the commit.
    pub(super) fn is_outdated(&self, context: &Context) -> bool {
        let reviewed = context.limits.reviewed_revision.load(Ordering::Acquire);
        self.oldest_revision.is_some_and(|revision| revision < reviewed)
    }

    /// The limits. `None` if the cluster has never had any, so that there are no claims to read.
    pub(super) fn catalog(&mut self, context: &Context) -> Option<Arc<Catalog>> {
        if self.catalog.is_none() {
            self.catalog = current_limits(context).map_err(|error| self.error = Some(error)).ok();
            self.oldest_revision = self.oldest_revision.or(self.catalog.as_ref().map(|catalog| catalog.revision));
        }
        self.catalog.clone().filter(|catalog| catalog.revision > 0 || context.limits.had_claims.load(Ordering::Acquire))
    }

    /// Reads the limits again if they are older than this revision.
    pub(super) fn require_revision(&mut self, revision: u64) {
        self.catalog.take_if(|catalog| catalog.revision < revision);
    }

    fn edit(&mut self, context: &Context, key: Vec<u8>) -> &mut Edit {
        self.edits.entry(key).or_insert_with_key(|key| {
            let stored = context.group.read(|reader| table::get(reader, "claims", key));
            let stored = stored.map_err(|error| self.error = Some(error)).unwrap_or_default();
            Edit { claim: stored.clone(), stored }
        })
    }

    pub(super) fn get(&mut self, context: &Context, unit: &UnitRef) -> Option<Claim> {
        self.catalog(context)?;
        self.edit(context, claims::claim_key(unit)).claim.clone()
    }

    /// Replaces a claim that was read with [`Self::get`]. An empty claim is deleted.
    pub(super) fn set(&mut self, unit: &UnitRef, claim: Claim) {
        let has_permits = !claim.permits.is_empty() || !claim.ancestor_permits.is_empty();
        let is_needed =
            has_permits || claim.is_unserved || claim.is_worker_lost || claim.has_queued || claim.redrive.is_some();
        self.edits.entry(claims::claim_key(unit)).or_default().claim = is_needed.then_some(claim);
    }

    /// Keeps the claim of an ended dispatch until [`Self::take_stopping`].
    pub(super) fn keep_stopping(&mut self, token: &Token, claim: Claim) {
        let key = claims::stopping_key(token);
        self.requests.bytes += key.len() + prost::Message::encoded_len(&claim);
        self.edits.entry(key).or_default().claim = Some(claim);
    }

    pub(super) fn take_stopping(&mut self, context: &Context, token: &Token) -> Option<Claim> {
        self.edit(context, claims::stopping_key(token)).claim.take()
    }

    /// True if this commit ends the dispatch but keeps its permits.
    pub(crate) fn is_stopping(&self, token: &Token) -> bool {
        self.edits.get(&claims::stopping_key(token)).is_some_and(|edit| edit.claim.is_some())
    }

    /// True if a worker may still be running a task that the execution has given up.
    pub(super) fn has_stopping(&mut self, context: &Context, id: &str) -> bool {
        self.any_stopping(context, id, |_| true)
    }

    /// Like [`Self::has_stopping`], without the placeholders that only wait for the grace period.
    pub(super) fn has_stopping_task(&mut self, context: &Context, id: &str) -> bool {
        self.any_stopping(context, id, |key| claims::stopping_token(key).is_some_and(|token| token.run > 0))
    }

    fn any_stopping(&mut self, context: &Context, id: &str, counts: fn(&[u8]) -> bool) -> bool {
        let range = claims::stopping_of(id);
        let mut edits = self.edits.range(range.from.clone()..range.to.clone());
        let mut is_found = edits.any(|(key, edit)| edit.claim.is_some() && counts(key));
        let scanned = context.group.read(|reader| {
            reader.scan(&range, |key, _| {
                is_found |= !self.edits.contains_key(key) && counts(key);
                if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })
        });
        scanned.unwrap_or_else(|error| self.error = Some(of_storage(error)));
        is_found
    }

    /// Returns whether the unit's claim waited for a permit before this commit, and whether it waits afterwards.
    pub(super) fn waiting(&mut self, context: &Context, unit: &UnitRef) -> (bool, bool) {
        self.edit(context, claims::claim_key(unit)).waiting()
    }

    /// The tasks whose claim was created or changed.
    pub(super) fn changed_tasks(&self) -> Vec<UnitRef> {
        let changed = self.edits.iter().filter(|(_, edit)| edit.claim.is_some() && edit.claim != edit.stored);
        changed.filter_map(|(key, _)| claims::claim_unit(key)).filter(|unit| unit.run > 0).collect()
    }

    /// The claims that have begun (true) or ceased (false) to wait.
    pub(super) fn toggled(&self) -> BTreeMap<UnitRef, bool> {
        let edits = self.edits.iter().map(|(key, edit)| (key, edit.waiting()));
        let toggled = edits.filter(|(_, (waited, waits))| waited != waits);
        toggled.filter_map(|(key, (_, waits))| Some((claims::claim_unit(key)?, waits))).collect_tree()
    }

    /// Turns the changes into writes. From then on they count as stored.
    pub(super) fn flush(&mut self, writes: &mut Vec<Write>) -> Result<()> {
        for (key, edit) in self.edits.iter_mut().filter(|(_, edit)| edit.claim != edit.stored) {
            writes.push(table::put_or_delete(key.clone(), edit.claim.as_ref()));
            edit.stored.clone_from(&edit.claim);
        }
        let messages = self.requests.messages.drain(..);
        writes.extend(messages.map(|message| table::put_message(&message)));
        self.error.clone().map_or(Ok(()), Err)
    }
}

fn current_limits(context: &Context) -> Result<Arc<Catalog>> {
    let reviewed = context.limits.reviewed_revision.load(Ordering::Acquire);
    let catalog = Some(context.definitions.cached_limits()?).filter(|catalog| catalog.revision >= reviewed);
    catalog.ok_or_else(|| Error::new(Code::NoLeader, "a limit has not reached this node yet; retry the request"))
}
