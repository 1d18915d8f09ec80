//! Sets, reads and deletes concurrency and rate limits.
//!
//! Every change is conditional on the revision of all limits, and starts again if that has changed meanwhile.
//!
//! [`Code`] cannot grow, so a missing limit is `NOT_FOUND` and a conflict is `DEFINITION_CONFLICT`. The gateway gives
//! them their own codes.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use orbit_wire::api as pb;
use orbit_wire::engine::LimitRecord;
use orbit_wire::node::question;
use prost::Message;
use workflow::internal::working::ACTIVATION_SUFFIX;

use super::EngineCore;
use super::definitions::check_writable;
use super::update::{commit_record, update_with_retry};
use crate::cluster::members;
use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::limit::settings::{self, refused};
use crate::limit::{Catalog, KEY_BYTES_MAX, Limit, Target};
use crate::routing::Router;
use crate::storage::table;

/// Maximum number of limits in a cluster.
const LIMITS_MAX: usize = 200;
/// Maximum stored size of all limits. Every node reloads them after a change, and one response lists them.
const CATALOG_BYTES_MAX: usize = 1 << 20;
/// Further room that only locked limits can use, so that clients cannot keep an admin from adding one.
const LOCKED_RESERVE: usize = 50;
const LOCKED_RESERVE_BYTES: usize = 256 << 10;
/// Maximum time that a change waits for the nodes to apply it.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns true if the caller may access the limits of a workflow. `None` stands for task limits.
type Scope<'a> = dyn Fn(Option<&str>) -> bool + Sync + 'a;

/// The kind of caller that changes a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitEditor {
    /// May lock limits, and change locked ones.
    Admin,
    /// May do neither.
    Client,
}

impl EngineCore {
    pub async fn set_limit(&self, request: &pb::SetLimitRequest) -> Result<pb::SetLimitResponse> {
        self.set_limit_in(request, &|_| true, LimitEditor::Admin).await.map(|(response, _)| response)
    }

    pub async fn limits(&self) -> Result<pb::ListLimitsResponse> {
        self.limits_in(&|_| true).await
    }

    pub async fn limit(&self, request: &pb::GetLimitRequest) -> Result<pb::GetLimitResponse> {
        self.limit_in(request, &|_| true).await
    }

    pub async fn delete_limit(&self, name: &str) -> Result<()> {
        self.delete_limit_in(name, &|_| true, LimitEditor::Admin).await
    }

    /// Also returns whether the limit was locked before.
    pub async fn set_limit_in(
        &self,
        request: &pb::SetLimitRequest,
        scope: &Scope<'_>,
        editor: LimitEditor,
    ) -> Result<(pb::SetLimitResponse, bool)> {
        settings::check_name(&request.name)?;
        let (router, name, given) = (self.router()?, request.name.clone(), request.settings.clone());
        let parse = move || settings::parse(&given.unwrap_or_default()).map(|record| Limit::new(name, record));
        let limit = self.compile_within_budget(request.encoded_len(), parse).await??;
        check_scope(&limit, scope).map_err(|mut error| {
            if limit.record.task.is_some() {
                error.message.push_str("; confine it to them with `within` (--within)");
            }
            error
        })?;
        let unused = unused_warning(&limit, &router.definitions).await?;
        let warnings: Vec<_> = unused.into_iter().chain(override_warning(&limit.record)).collect();
        let attempt = || async {
            let (catalog, meta) = (current(&router).await?, router.definitions.meta());
            let cluster = meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?;
            let needed = match limit.record {
                LimitRecord { within: Some(_), .. } | LimitRecord { locked: true, .. } => format::TEAM_SCOPES,
                LimitRecord { fair: true, .. } => format::FAIR_DISPATCH,
                LimitRecord { key_per_run: true, .. } => format::LIMIT_KEYS,
                LimitRecord { quiet_period_ms: Some(_), .. } | LimitRecord { queue_timeout_ms: Some(_), .. } => {
                    format::DEBOUNCE
                }
                _ if limit.record.workflow().ends_with('*') => format::DEBOUNCE,
                _ => format::LIMITS,
            };
            format::require(needed, cluster.as_deref())?;
            let old = find(&catalog, &limit.name, scope)?.map(|old| &old.record);
            old.into_iter().chain([&limit.record]).try_for_each(|record| check_lock(&limit.name, record, editor))?;
            check_revision(request, old)?;
            let mut limit = limit.clone();
            limit.record = next_record(limit.record, old, catalog.revision + 1, meta.now_ms());
            let outcome = if old == Some(&limit.record) {
                // Announce the revision anyway: this request may repeat a change that was committed but not announced.
                announce(&router, catalog.revision).await;
                "unchanged"
            } else {
                check_size(&catalog, &limit)?;
                check_writable(&router)?;
                if !request.dry_run && !commit(&router, catalog.revision, &limit.name, Some(&limit.record)).await? {
                    return Ok(None);
                }
                if old.is_some() { "updated" } else { "created" }
            };
            let response = pb::SetLimitResponse {
                limit: Some(settings::view(&limit)),
                outcome: outcome.into(),
                warnings: warnings.clone(),
            };
            Ok(Some((response, old.is_some_and(|old| old.locked))))
        };
        update_with_retry("the limits are", attempt).await
    }

    pub async fn limits_in(&self, scope: &Scope<'_>) -> Result<pb::ListLimitsResponse> {
        let router = self.router()?;
        let catalog = current(&router).await?;
        let mut visible: Vec<_> = catalog.limits.iter().filter(|one| scope(one.workflows())).collect();
        visible.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        let usage = router.limit_usage(&visible).await?;
        let view = |(limit, usage)| pb::Limit { usage: Some(usage), ..settings::view(limit) };
        Ok(pb::ListLimitsResponse { limits: visible.into_iter().zip(usage).map(view).collect() })
    }

    pub async fn limit_in(&self, request: &pb::GetLimitRequest, scope: &Scope<'_>) -> Result<pb::GetLimitResponse> {
        settings::check_name(&request.name)?;
        if request.key().len() > KEY_BYTES_MAX {
            return refused(format!("`key` has {} bytes; the maximum is {KEY_BYTES_MAX}", request.key().len()));
        }
        let router = self.router()?;
        let catalog = current(&router).await?;
        let limit = find(&catalog, &request.name, scope)?.ok_or_else(|| missing(&request.name))?;
        if limit.record.key.is_none() && !request.key().is_empty() {
            return refused(format!("limit {} has no key expression; omit `key`", limit.name));
        }
        let (usage, keys, sampled) = router.limit_details(limit, request.key.as_deref()).await?;
        let limit = pb::Limit { usage: Some(usage), ..settings::view(limit) };
        Ok(pb::GetLimitResponse { limit: Some(limit), keys, sampled })
    }

    pub async fn delete_limit_in(&self, name: &str, scope: &Scope<'_>, editor: LimitEditor) -> Result<()> {
        settings::check_name(name)?;
        let router = self.router()?;
        let attempt = || async {
            let catalog = current(&router).await?;
            check_lock(name, &find(&catalog, name, scope)?.ok_or_else(|| missing(name))?.record, editor)?;
            let is_applied = commit(&router, catalog.revision, name, None).await?;
            Ok(is_applied.then_some(()))
        };
        update_with_retry("the limits are", attempt).await
    }
}

/// Reads the limits linearizably.
async fn current(router: &Router) -> Result<Arc<Catalog>> {
    router.definitions.catch_up().await?;
    router.definitions.limits()
}

fn find<'c>(catalog: &'c Catalog, name: &str, scope: &Scope<'_>) -> Result<Option<&'c Limit>> {
    let found = catalog.limits.iter().find(|limit| limit.name == name);
    found.map(|limit| check_scope(limit, scope).map(|()| limit)).transpose()
}

/// Fills in the id, revision and times of a limit's new record. Returns a copy of `old` if the settings are unchanged.
fn next_record(new: LimitRecord, old: Option<&LimitRecord>, revision: u64, now_ms: u64) -> LimitRecord {
    let kept = old
        .filter(|old| (&old.task, &old.workflow, &old.key, old.fair) == (&new.task, &new.workflow, &new.key, new.fair));
    // A debounce or a confined limit has another place in the order of acquisition.
    let kept =
        kept.filter(|old| old.quiet_period_ms.is_some() == new.quiet_period_ms.is_some() && old.within == new.within);
    let settings =
        |it: &LimitRecord| LimitRecord { id: 0, revision: 0, created_at_ms: 0, updated_at_ms: 0, ..it.clone() };
    if let Some(same) = kept.filter(|old| settings(old) == new) {
        return same.clone();
    }
    let (id, created_at_ms) = (kept.map_or(revision, |old| old.id), old.map_or(now_ms, |old| old.created_at_ms));
    LimitRecord { id, revision, created_at_ms, updated_at_ms: now_ms, ..new }
}

/// Writes or deletes a limit. Returns false if the limits are no longer at `revision`.
async fn commit(router: &Router, revision: u64, name: &str, record: Option<&LimitRecord>) -> Result<bool> {
    let is_applied = commit_record::<Catalog>(router, revision, name, record).await?;
    if is_applied {
        announce(router, revision + 1).await;
    }
    Ok(is_applied)
}

/// Waits until the reachable nodes have a revision, so that it applies to work that starts after the response.
async fn announce(router: &Router, revision: u64) {
    let (peers, mut calls) = (&router.peers, Vec::new());
    for node in members::present(&members::nodes(router.definitions.meta()).unwrap_or_default()).into_keys() {
        if node != peers.me && !peers.health.is_silent(node) {
            calls.push(peers.call(node, question::What::AwaitLimits(revision)));
        }
    }
    let applied = join(router.definitions.limits_since(revision), join_all(calls));
    // Ignore failures: the change is committed, and every node gets it from the log.
    let _ = tokio::time::timeout(ANNOUNCE_TIMEOUT, applied).await;
}

fn check_scope(limit: &Limit, scope: &Scope<'_>) -> Result<()> {
    if scope(limit.workflows()) {
        return Ok(());
    }
    let message = format!("the caller may not access limit {}, which covers other workflows than its own", limit.name);
    Err(Error::new(Code::Forbidden, message))
}

fn check_lock(name: &str, record: &LimitRecord, editor: LimitEditor) -> Result<()> {
    if record.locked && editor != LimitEditor::Admin {
        return Err(Error::new(Code::Forbidden, format!("only admins may set or delete the locked limit {name}")));
    }
    Ok(())
}

fn check_revision(request: &pb::SetLimitRequest, old: Option<&LimitRecord>) -> Result<()> {
    let revision = old.map_or(0, |old| old.revision);
    let problem = match request.revision.filter(|expected| *expected != revision) {
        None => return Ok(()),
        Some(0) => "already exists; choose another name, or change that limit".to_owned(),
        Some(_) if old.is_none() => "does not exist; omit `revision` to create it".to_owned(),
        Some(stale) => format!("has revision {revision}, not {stale}; read it again, then retry"),
    };
    Err(Error::new(Code::DefinitionConflict, format!("limit {} {problem}", request.name)))
}

/// Checks that a cluster can have this many limits.
pub fn check_limit_count(total: usize, unlocked: usize) -> Result<()> {
    if unlocked > LIMITS_MAX || total > LIMITS_MAX + LOCKED_RESERVE {
        return refused(format!(
            "a cluster can have at most {LIMITS_MAX} limits, and {LOCKED_RESERVE} more that are locked; delete one, or \
             combine several with a `key`"
        ));
    }
    Ok(())
}

fn check_size(catalog: &Catalog, limit: &Limit) -> Result<()> {
    let all = || catalog.limits.iter().filter(|other| other.name != limit.name).chain([limit]);
    let unlocked = || all().filter(|one| !one.record.locked);
    check_limit_count(all().count(), unlocked().count())?;
    let size = |one: &Limit| one.record.encoded_len();
    if all().map(size).sum::<usize>() > CATALOG_BYTES_MAX + LOCKED_RESERVE_BYTES
        || unlocked().map(size).sum::<usize>() > CATALOG_BYTES_MAX
    {
        return refused(format!("all limits together can have {CATALOG_BYTES_MAX} bytes; remove some overrides"));
    }
    Ok(())
}

fn missing(name: &str) -> Error {
    Error::new(Code::NotFound, format!("there is no limit {name}; check the name"))
}

/// A warning if the concurrency is 0, but overrides still let some keys run.
fn override_warning(record: &LimitRecord) -> Option<String> {
    let is_open = record.overrides.values().any(|own| own.concurrency() > 0);
    let warning = "`concurrency` is 0, but keys that override it still run; remove their overrides to hold all work";
    (is_open && record.capacity?.concurrency == Some(0)).then(|| warning.to_owned())
}

/// A warning about a limit that applies to no registered workflow.
async fn unused_warning(limit: &Limit, definitions: &Definitions) -> Result<Option<String>> {
    if let Some(pattern) = &limit.record.within
        && !definitions.names().await?.iter().any(|name| limit.covers(name))
    {
        return Ok(Some(format!("no workflow {pattern} is registered; check `within`, or deploy one")));
    }
    let is_used = if let Some(pattern) = &limit.record.task {
        definitions.catch_up().await?;
        // Only the code knows the names of a function's inline steps.
        let function = pattern.rsplit_once('.').map(|(name, _)| format!("{name}{ACTIVATION_SUFFIX}"));
        let matches = |task: &str| limit.applies_to(Target::Task(task)) || function.as_deref() == Some(task);
        definitions.any_version(|summary| summary.used_tasks().any(matches)).await?
    } else {
        definitions.names().await?.iter().any(|name| limit.applies_to(Target::Workflow(name)))
    };
    if is_used {
        return Ok(None);
    }
    Ok(Some(match &limit.record.task {
        Some(task) => format!("no registered workflow uses the task {task}; check the name, or deploy one"),
        None => format!("no workflow {} is registered; check the name, or deploy it", limit.record.workflow()),
    }))
}
