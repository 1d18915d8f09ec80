//! Sends and lists signals by correlation key.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use orbit_wire::api as pb;
use workflow::command::Refusal;
use workflow::internal::CORRELATION_KEY_BYTES_MAX;
use workflow::internal::contract_with_rules;
use workflow::internal::working::{LoadedDefinition, is_keyed_signal};
use workflow::value::Payload;

use super::EngineCore;
use super::commands::valid_name;
use crate::budget::parse_within_budget;
use crate::correlation::KeyedSignal;
use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::execution::{Request, Response};
use crate::failure::{of_refusal, unexpected_response};
use crate::format;
use crate::storage::correlation;

const DAY_MS: u64 = 86_400_000;
const DEFAULT_TTL_MS: u64 = 7 * DAY_MS;
const TTL_MS: RangeInclusive<u64> = 1_000..=90 * DAY_MS;
const DEFAULT_LIMIT: u32 = 100;
const LIMIT_MAX: u32 = 1_000;

impl EngineCore {
    /// Commits a signal for the wait that has its key, or will have it.
    pub async fn signal_by_key(&self, request: &pb::SignalByKeyRequest) -> Result<pb::SignalByKeyResponse> {
        self.send_keyed(parse_within_budget(request.payload.len(), || validate(request)).await?).await
    }

    /// Like [`Self::signal_by_key`], for a sender that cannot choose a new `dedup_id` after a rejection or expiry.
    pub(super) async fn resendable_signal(&self, request: &pb::SignalByKeyRequest) -> Result<pb::SignalByKeyResponse> {
        let signal = parse_within_budget(request.payload.len(), || validate(request)).await?;
        let is_resendable = self.router()?.formats.current() >= format::RESENT_SIGNALS;
        self.send_keyed(KeyedSignal { is_resendable, ..signal }).await
    }

    async fn send_keyed(&self, signal: KeyedSignal) -> Result<pb::SignalByKeyResponse> {
        let router = self.router()?;
        let address = correlation::address(&correlation::topic_of(&signal.workflow, &signal.key));
        let shard = router.shard(&address);
        shard.require_format(format::CALLBACKS)?;
        check_versions(&router.definitions, format::rules_of(router.formats.current()), &signal).await?;
        match shard.request(&address, Request::SignalByKey(Box::new(signal))).await {
            Ok(Response::SignalledByKey(response)) => Ok(response),
            Ok(_) => Err(unexpected_response()),
            Err(error) if error.code == Code::OutcomeUnknown => {
                Err(Error::new(error.code, "the outcome of the request is unknown; retry it if it has a dedup_id"))
            }
            Err(error) => Err(error),
        }
    }

    /// Deletes the payloads of a key's undelivered signals.
    pub async fn delete_keyed_signals(&self, workflow: &str, key: &str) -> Result<pb::DeleteKeyedSignalsResponse> {
        check_key(key)?;
        let (router, topic) = (self.router()?, correlation::topic_of(workflow, key));
        router.definitions.versions(workflow).await?;
        let address = correlation::address(&topic);
        let shard = router.shard(&address);
        shard.require_format(format::DEEP_DELETES)?;
        match shard.request(&address, Request::DeleteSignals(topic)).await? {
            Response::SignalsDeleted(response) => Ok(response),
            _ => Err(unexpected_response()),
        }
    }

    /// The undelivered signals of a workflow, or all signals and waits of one key.
    pub async fn keyed_signals(&self, request: &pb::ListKeyedSignalsRequest) -> Result<pb::ListKeyedSignalsResponse> {
        let (router, workflow) = (self.router()?, &request.workflow);
        let limit = Some(request.limit.unwrap_or(DEFAULT_LIMIT)).filter(|limit| (1..=LIMIT_MAX).contains(limit));
        let limit = limit.ok_or_else(|| invalid(format!("limit must be from 1 to {LIMIT_MAX}")))? as usize;
        router.definitions.versions(workflow).await?;
        let Some(key) = &request.key else { return router.undelivered_signals(workflow, limit).await };
        check_key(key)?;
        router.topic(&correlation::topic_of(workflow, key), limit).await
    }
}

fn validate(request: &pb::SignalByKeyRequest) -> Result<KeyedSignal> {
    let pb::SignalByKeyRequest { workflow, signal: name, key, payload, dedup_id, ttl_ms } = request.clone();
    valid_name("the name of a signal", &name)?;
    dedup_id.iter().try_for_each(|id| valid_name("dedup_id", id))?;
    check_key(&key)?;
    let ttl_ms = ttl_ms.unwrap_or(DEFAULT_TTL_MS);
    if !TTL_MS.contains(&ttl_ms) {
        return Err(invalid("ttl_ms must be from 1 second to 90 days"));
    }
    let text = std::str::from_utf8(&payload).map_err(|_| invalid("the payload is not UTF-8"))?;
    let payload = Payload::parse(if text.is_empty() { "{}" } else { text });
    let payload = payload.map_err(|error| invalid(format!("the payload is not valid JSON: {error}")))?;
    Ok(KeyedSignal { workflow, name, key, payload, dedup_id, ttl_ms, is_resendable: false })
}

/// Checks that some version of the workflow awaits the signal by key, and accepts its payload.
async fn check_versions(definitions: &Definitions, rules: u32, signal: &KeyedSignal) -> Result<()> {
    let KeyedSignal { workflow, name, payload, .. } = signal;
    let latest = definitions.resolve_locally(workflow, None);
    let is_valid = || latest.and_then(|latest| check(&latest, rules, name, payload)).is_ok();
    if parse_within_budget(payload.len(), is_valid).await {
        return Ok(());
    }
    let mut error: Option<Error> = None;
    let mut contracts = BTreeSet::new();
    for entry in definitions.versions(workflow).await? {
        // Compile only the newest of the versions that treat the signal alike.
        if !contracts.insert(definitions.summary(&entry).await?.content.keyed_contract(name)) {
            continue;
        }
        let checked = || {
            definitions
                .resolve_locally(workflow, Some(&entry.version))
                .and_then(|one| check(&one, rules, name, payload))
        };
        let Err(refusal) = parse_within_budget(payload.len(), checked).await else { return Ok(()) };
        // If the payload violates the schemas of several versions, report the error of the newest version.
        error.take_if(|newer| newer.code == Code::UnknownSignal && refusal.code != Code::UnknownSignal);
        error.get_or_insert(refusal);
        tokio::task::yield_now().await;
    }
    error.map_or(Ok(()), Err)
}

fn check(definition: &LoadedDefinition, rules: u32, name: &str, payload: &Payload) -> Result<()> {
    let contract =
        definition.signals.get(name).ok_or_else(|| of_refusal(&Refusal::unknown_signal(definition, name)))?;
    if !is_keyed_signal(definition, name) {
        let message = format!("no `await` of the signal {name} has a `key`; send it to an execution id instead");
        return Err(Error::new(Code::UnknownSignal, message));
    }
    contract_with_rules(contract, rules)
        .accept(payload.clone())
        .map(drop)
        .map_err(|faults| of_refusal(&Refusal::InvalidSignal(faults)))
}

fn check_key(key: &str) -> Result<()> {
    match key.len() {
        1..=CORRELATION_KEY_BYTES_MAX => Ok(()),
        bytes => Err(invalid(format!("key must have 1 to {CORRELATION_KEY_BYTES_MAX} bytes, not {bytes}"))),
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(Code::InvalidRequest, message)
}
