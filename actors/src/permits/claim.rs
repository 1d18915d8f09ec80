//! Makes the permits of one claim agree with the limits, and collects the requests to their owners.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Claim, ClaimedPermit, LimitKey, Message, PermitAction, PermitRequest};
use workflow::internal::working::Run;
use workflow::value::Payload;

use crate::format;
use crate::limit::{Catalog, INVALID_KEY, KEY_BYTES_MAX, Limit, Target, address, shorten};
use crate::random::RandomSource;
use crate::storage::claims::{awaited, claimant_for};
use crate::storage::lanes::lane_of_key;

/// A task or execution, and the limits that may apply to it.
pub(crate) struct Work<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) target: Target<'a>,
    pub(crate) run: &'a Run,
    pub(crate) input: Option<&'a Payload>,
    pub(crate) random: RandomSource,
    /// The cluster format.
    pub(crate) format: u32,
}

impl Work<'_> {
    fn limits(&self) -> impl Iterator<Item = &Limit> {
        self.catalog.matching(self.target).filter(|limit| limit.covers(&self.run.definition().name))
    }
}

impl Work<'_> {
    fn evaluate_key(&self, limit: &Limit) -> Result<String, String> {
        let key = limit.key_of(self.run, self.input)?;
        match key.len() {
            _ if self.format >= format::LIMIT_KEYS => Ok(shorten(key)),
            0..=KEY_BYTES_MAX => Ok(key),
            bytes => Err(format!("the key has {bytes} bytes; for more than {KEY_BYTES_MAX}, run: orbit cluster raise")),
        }
    }

    fn key(&self, limit: &Limit) -> LimitKey {
        let key = self.evaluate_key(limit).unwrap_or_else(|_| INVALID_KEY.to_owned());
        LimitKey { limit_id: limit.record.id, key }
    }

    /// The index of the first permit whose limit evaluates its key for each run, and gives this run another key.
    pub(crate) fn first_changed_key(&self, claim: &Claim) -> Option<usize> {
        let is_changed = |key: &LimitKey| {
            self.catalog.by_id(key.limit_id).is_some_and(|limit| limit.record.key_per_run && self.key(limit) != *key)
        };
        claim.permits.iter().position(|permit| permit.key.as_ref().is_some_and(is_changed))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Requests {
    pub(crate) messages: Vec<Message>,
    /// The size of all messages so far.
    pub(crate) bytes: usize,
    /// The size of all inputs whose key was evaluated.
    pub(crate) input_bytes: usize,
    /// The name of the limit for each key that failed to evaluate.
    pub(crate) failed_keys: Vec<String>,
}

impl Requests {
    /// Requests the next permit of work that is ready to run. Permits that were granted before their limit changed are
    /// requested again.
    ///
    /// A waiting claim is not changed, because the key's owner responds even if the limit has been deleted. A claim is
    /// also not changed if an earlier leader made it under limits that this node has not seen yet.
    pub(crate) fn acquire(&mut self, claim: &mut Claim, work: &Work<'_>) {
        if awaited(claim).is_some() || claim.revision > work.catalog.revision {
            return;
        }
        let limits: Vec<_> = work.limits().collect();
        let is_current = |(permit, limit): &(&ClaimedPermit, &&Limit)| {
            is_of(permit, limit) && permit.granted_revision >= Some(limit.record.revision)
        };
        let kept = claim.permits.iter().zip(&limits).take_while(is_current).count();
        self.release_from(claim, kept);
        let Some(limit) = limits.get(kept) else { return };
        let permit = self.new_permit(claim, limit, work);
        // Also check the limits that are acquired after this one, because this limit's holders may be waiting for a
        // permit that an ancestor holds.
        let action = if limits[kept..].iter().any(|limit| is_held_by_ancestor(claim, limit, work)) {
            PermitAction::AcquireNested
        } else if claim.has_queued || claim.redrive.is_some() {
            PermitAction::Enqueue
        } else {
            PermitAction::Acquire
        };
        self.send(claim, &permit, action);
        if let Some(Message { body: Some(Body::PermitRequest(request)), .. }) = self.messages.last_mut() {
            let head = &work.run.state().head;
            request.is_unstarted = work.format >= format::DEBOUNCE && head.run == 1 && head.started_at_ms.is_none();
        }
        claim.permits.push(permit);
    }

    /// Makes running work count for exactly the limits that apply to it now.
    pub(crate) fn adopt(&mut self, claim: &mut Claim, work: &Work<'_>) {
        self.spend_tokens(claim);
        claim.has_queued = false;
        if claim.revision > work.catalog.revision {
            return;
        }
        let mut former = std::mem::take(&mut claim.permits);
        for limit in work.limits() {
            let held = former.iter().position(|permit| is_of(permit, limit)).map(|index| former.remove(index));
            let permit = held.unwrap_or_else(|| {
                let granted_revision = Some(work.catalog.revision);
                let permit = ClaimedPermit { granted_revision, ..self.new_permit(claim, limit, work) };
                self.send(claim, &permit, PermitAction::Adopt);
                permit
            });
            claim.permits.push(permit);
        }
        former.iter().for_each(|permit| self.send(claim, permit, PermitAction::Release));
    }

    /// Reports that the work has started.
    pub(crate) fn spend_tokens(&mut self, claim: &mut Claim) {
        for index in 0..claim.permits.len() {
            if std::mem::take(&mut claim.permits[index].reserves_token) {
                self.send(claim, &claim.permits[index], PermitAction::Use);
            }
        }
    }

    pub(crate) fn release(&mut self, claim: &mut Claim) {
        self.release_from(claim, 0);
    }

    fn release_from(&mut self, claim: &mut Claim, first: usize) {
        claim.has_queued |= first < claim.permits.len() && claim.claimant.as_ref().is_some_and(|own| own.run == 0);
        claim.permits.split_off(first).iter().for_each(|permit| self.send(claim, permit, PermitAction::Release));
    }

    fn new_permit(&mut self, claim: &mut Claim, limit: &Limit, work: &Work<'_>) -> ClaimedPermit {
        claim.revision = work.catalog.revision;
        self.input_bytes += limit.record.key.as_ref().and(work.input).map_or(0, Payload::len);
        let (key, key_error) = match work.evaluate_key(limit) {
            Ok(key) => (key, None),
            Err(error) => {
                self.failed_keys.push(limit.name.clone());
                (INVALID_KEY.to_owned(), Some(error))
            }
        };
        ClaimedPermit {
            key: Some(LimitKey { limit_id: limit.record.id, key }),
            name: limit.name.clone(),
            ticket: u64::from_be_bytes(work.random.eight_bytes()),
            key_error,
            // The cast is lossless: the lanes of keys end at 1,023.
            lane: limit.record.fair.then(|| lane_of_key(work.run.state().head.fairness_key.as_deref()) as u32),
            ..ClaimedPermit::default()
        }
    }

    fn send(&mut self, claim: &Claim, permit: &ClaimedPermit, action: PermitAction) {
        let message = request(claim, permit, action);
        self.bytes += prost::Message::encoded_len(&message);
        self.messages.push(message);
    }
}

fn is_held_by_ancestor(claim: &Claim, limit: &Limit, work: &Work<'_>) -> bool {
    !claim.ancestor_permits.is_empty() && claim.ancestor_permits.contains(&work.key(limit))
}

fn is_of(permit: &ClaimedPermit, limit: &Limit) -> bool {
    permit.key.as_ref().is_some_and(|key| key.limit_id == limit.record.id)
}

/// Builds a message to the owner of a permit's key.
pub(crate) fn request(claim: &Claim, permit: &ClaimedPermit, action: PermitAction) -> Message {
    let request = PermitRequest {
        action: action.into(),
        key: permit.key.clone(),
        claimant: claimant_for(claim, permit),
        ticket: permit.ticket,
        revision: claim.revision,
        key_error: permit.key_error.clone(),
        is_unstarted: false,
    };
    Message {
        to: permit.key.as_ref().map(address).unwrap_or_default(),
        from: claim.claimant.as_ref().map(|claimant| claimant.execution_id.clone()).unwrap_or_default(),
        body: Some(Body::PermitRequest(request)),
    }
}
