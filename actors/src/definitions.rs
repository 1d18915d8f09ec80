//! Workflow definitions: stored in the metadata group, compiled once and shared.
//!
//! Definitions are immutable, so a hit on the local replica is always valid. A miss or a lookup of the latest version
//! needs a linearizable read. Only the `withdrawal` of a version changes its record.
//!
//! The `index` has the names of all versions, and `listing` adds their summaries. Only a version that is used is
//! compiled, and the `cache` holds it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use orbit_raft::Part;
use orbit_raft::internal::{GroupHandle, PartKind, block_in_place};
use orbit_wire::engine::{DefinitionName, DefinitionRecord};
use orbit_wire::store::Precondition;
use orbit_wire::store::precondition::Check;
use semver::Version;
use serde_json::json;
use workflow::definition::{Definition, Kind, UndoAction};
use workflow::document::{Compiled, Format};
use workflow::expression::Template;
use workflow::internal::working::LoadedDefinition;
use workflow::internal::{CollectTree, CompiledDocument, compile_documents};

use crate::api::{RegisteredWorkflow, StoredWorkflow};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::limit::Catalog;
use crate::peer::PeerClient;
use crate::storage::catalog::CatalogCache;
use crate::storage::ledger::RunDefinitions;
use crate::storage::table;
use cache::Cache;
use index::Index;

mod cache;
mod index;
mod limits;
mod listing;
mod pins;
mod shared_read;
pub(crate) mod withdrawal;

/// Maximum attempts when registrations conflict.
const TRIES: usize = 5;

/// The definitions of the cluster as this node sees them.
#[derive(Clone)]
pub(crate) struct Definitions {
    meta: GroupHandle,
    peers: PeerClient,
    compiled: Arc<Mutex<Cache>>,
    index: Arc<Mutex<Index>>,
    /// Memory of the summaries in the index.
    summary_bytes: Arc<tokio::sync::Mutex<usize>>,
    limits: Arc<CatalogCache<Catalog>>,
    /// The cached limits include all changes before this log index.
    limits_valid_before: Arc<AtomicU64>,
    read_index: shared_read::SharedRead,
}

impl fmt::Debug for Definitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Definitions")
    }
}

impl RunDefinitions for Definitions {
    fn of_run(&self, record: &orbit_wire::engine::RunRecord) -> Result<Arc<LoadedDefinition>> {
        self.by_hash(&record.definition_hash)?.ok_or_else(|| {
            let (name, version) = (&record.workflow, &record.version);
            let message = format!("the definition {name} {version} has not reached this node yet; retry the request");
            Error::new(Code::NoLeader, message)
        })
    }
}

impl Definitions {
    pub(crate) fn new(meta: GroupHandle, peers: PeerClient) -> Self {
        Self {
            meta,
            peers,
            compiled: Arc::default(),
            index: Arc::default(),
            summary_bytes: Arc::default(),
            limits: Arc::default(),
            limits_valid_before: Arc::default(),
            read_index: Default::default(),
        }
    }

    /// The metadata group.
    pub(crate) fn meta(&self) -> &GroupHandle {
        &self.meta
    }

    /// Waits until this node's replica has every definition that was registered before this call.
    pub(crate) async fn catch_up(&self) -> Result<()> {
        // Only learners share a read index among concurrent requests. Sharing can add a round trip, and voters do not
        // need it, because their number does not grow with the cluster.
        if self.meta.is_voter() {
            return Box::pin(self.peers.read_index(&self.meta, None)).await.map(drop);
        }
        self.read_index.run(|| Box::pin(self.peers.read_index(&self.meta, None))).await
    }

    /// The definition with the given hash, if this node has it.
    pub(crate) fn by_hash(&self, hash: &str) -> Result<Option<Arc<LoadedDefinition>>> {
        if let Some(known) = self.cached(hash) {
            return Ok(Some(known));
        }
        let row = self.meta.read(|reader| reader.get(&table::by_hash(hash))).map_err(of_storage)?;
        let Some(row) = row else { return Ok(None) };
        let name: DefinitionName = table::decode("definitions by hash", &row).map_err(of_storage)?;
        match self.record(&name.name, &name.version)? {
            Some(record) => self.compile(&record).map(Some),
            None => Ok(None),
        }
    }

    /// Finds a definition by name and version, even a withdrawn one. Without a version, returns the latest.
    pub(crate) async fn resolve(&self, name: &str, version: Option<&str>) -> Result<Arc<LoadedDefinition>> {
        if let Some(version) = version
            && let Some(known) = self.local(name, version)?
        {
            return Ok(known);
        }
        self.catch_up().await?;
        self.resolve_locally(name, version)
    }

    pub(crate) fn resolve_locally(&self, name: &str, version: Option<&str>) -> Result<Arc<LoadedDefinition>> {
        let latest = if version.is_none() { self.latest(name)? } else { None };
        let found = version.or(latest.as_deref()).map(|version| self.local(name, version)).transpose()?;
        found.flatten().ok_or_else(|| not_registered(name, version))
    }

    /// A definition as it is stored.
    pub(crate) async fn stored(&self, name: &str, version: Option<&str>) -> Result<StoredWorkflow> {
        let (version, record) = self.find(name, version).await?;
        Ok(StoredWorkflow {
            name: name.to_owned(),
            version,
            definition_hash: record.hash,
            normal_form: record.normal_form,
            source: record.source,
        })
    }

    async fn find(&self, name: &str, version: Option<&str>) -> Result<(String, DefinitionRecord)> {
        if let Some(version) = version
            && let Some(record) = self.record(name, version)?
        {
            return Ok((version.to_owned(), record));
        }
        self.catch_up().await?;
        let version = match version {
            Some(version) => Some(version.to_owned()),
            None => self.latest(name)?,
        };
        let found = version.map(|version| Ok((self.record(name, &version)?, version))).transpose()?;
        match found {
            Some((Some(record), version)) => Ok((version, record)),
            Some((None, version)) => Err(not_registered(name, Some(&version))),
            None => Err(not_registered(name, None)),
        }
    }

    /// The highest version that is not withdrawn. `None` for an unknown workflow, and an error if all are withdrawn.
    fn latest(&self, name: &str) -> Result<Option<String>> {
        let versions = self.local_versions(name)?;
        // A pre-release counts as the latest version only if there is no release (L1).
        let of_kind = |is_release: bool| versions.iter().rev().filter(move |(key, _)| key.pre.is_empty() == is_release);
        let preferred = || of_kind(true).chain(of_kind(false));
        for (_, entry) in preferred() {
            if self.withdrawal_of(entry)?.is_none() {
                return Ok(Some(entry.version.clone()));
            }
        }
        preferred().next().map_or(Ok(None), |(newest, _)| Err(withdrawal::all_withdrawn(name, newest)))
    }

    fn record(&self, name: &str, version: &str) -> Result<Option<DefinitionRecord>> {
        // Skip the lookup: NUL separates the parts of a key, so no stored name or version contains it.
        if name.contains('\0') || version.contains('\0') {
            return Ok(None);
        }
        let key = table::definition(name, version);
        let row = self.meta.read(|reader| reader.get(&key)).map_err(of_storage)?;
        row.map(|row| table::decode("definitions", &row).map_err(of_storage)).transpose()
    }

    fn cached(&self, hash: &str) -> Option<Arc<LoadedDefinition>> {
        self.cache().by_hash(hash)
    }

    fn compile(&self, record: &DefinitionRecord) -> Result<Arc<LoadedDefinition>> {
        if let Some(known) = self.cached(&record.hash) {
            return Ok(known);
        }
        block_in_place(|| {
            let loaded = LoadedDefinition::from_normal_form(&record.normal_form).map_err(of_storage)?;
            let footprint = loaded.footprint();
            let definition = self.cache().insert(loaded, footprint);
            let _evicted = self.cache().evict();
            Ok(definition)
        })
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.compiled.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A definition that this node's replica has.
    pub(crate) fn local(&self, name: &str, version: &str) -> Result<Option<Arc<LoadedDefinition>>> {
        let known = self.cache().by_name(name, version);
        match known {
            Some(known) => Ok(Some(known)),
            None => self.record(name, version)?.map(|record| self.compile(&record)).transpose(),
        }
    }

    // ---- registering

    /// Registers all documents in `source` atomically: if one fails, none is registered.
    pub(crate) async fn deploy(
        &self,
        source: String,
        format: Format,
        warnings: impl Fn(&Definition) -> Vec<String>,
    ) -> Result<Vec<RegisteredWorkflow>> {
        let compiled = self
            .meta()
            .blocking_pool()
            .run(move || compile_source(&source, format))
            .await
            .ok_or_else(not_compiled)??;
        for _ in 0..TRIES {
            if let Some(registered) = self.register(&compiled, &warnings).await? {
                return Ok(registered);
            }
        }
        Err(Error::new(Code::NoLeader, "conflict with a concurrent registration; retry the request"))
    }

    async fn register(
        &self,
        compiled: &[CompiledDocument],
        warnings: &impl Fn(&Definition) -> Vec<String>,
    ) -> Result<Option<Vec<RegisteredWorkflow>>> {
        self.catch_up().await?;
        // Read the cluster record after catching up, so that a format upgrade made through any node takes effect
        // immediately.
        let cluster = self.meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?;
        let (mut part, mut registered) = (Part { kind: PartKind::Definitions.into(), ..Part::default() }, Vec::new());
        for document in compiled {
            let one = &document.compiled;
            format::check_definition(document, cluster.as_deref())?;
            self.check_children(&one.definition, compiled)?;
            let (name, version) = (&one.definition.name, one.definition.version.to_string());
            let known = self.record(name, &version)?;
            if known.as_ref().is_some_and(|known| known.hash != one.hash) {
                let message =
                    format!("{name} {version} is already registered with different content; use a new version");
                return Err(Error::new(Code::DefinitionConflict, message));
            }
            if known.is_none() {
                self.add(&mut part, one, &version);
            }
            let withdrawn = known.as_ref().and_then(|known| known.withdrawn_at_ms);
            let withdrawn = withdrawn.map(|_| format!("{name} {version} stays withdrawn until it is reinstated"));
            let own = one.warnings.iter().map(ToString::to_string).chain(withdrawn);
            registered.push(RegisteredWorkflow {
                name: name.clone(),
                version,
                definition_hash: one.hash.clone(),
                created: known.is_none(),
                warnings: own.chain(warnings(&one.definition)).collect(),
            });
        }
        if part.writes.is_empty() {
            return Ok(Some(registered));
        }
        let applied = self.peers.propose(&self.meta, "", vec![part]).await?;
        if applied.iter().all(|applied| *applied) {
            // Catch up again, so that the next read on this node sees the new definitions.
            self.catch_up().await?;
            return Ok(Some(registered));
        }
        Ok(None)
    }

    /// Checks that every child workflow is registered or part of this deployment.
    fn check_children(&self, definition: &Definition, together: &[CompiledDocument]) -> Result<()> {
        let mut missing = Vec::new();
        for (name, version) in children(definition) {
            let same =
                |other: &Compiled| other.definition.name == name && other.definition.version.to_string() == version;
            if !together.iter().map(|other| &other.compiled).any(same) && self.record(&name, &version)?.is_none() {
                missing.push((name, version));
            }
        }
        if missing.is_empty() { Ok(()) } else { Err(children_missing(definition, &missing)) }
    }

    fn add(&self, part: &mut Part, one: &Compiled, version: &str) {
        let name = &one.definition.name;
        let record = DefinitionRecord {
            hash: one.hash.clone(),
            normal_form: one.normal_form.clone(),
            source: one.source.clone(),
            registered_at_ms: self.meta.now_ms(),
            withdrawn_at_ms: None,
        };
        let key = table::definition(name, version);
        part.preconditions.push(Precondition { check: Some(Check::RowAbsent(key.clone().into())) });
        part.writes.push(table::put(key, table::encode(&record)));
        let named = DefinitionName { name: name.clone(), version: version.to_owned() };
        part.writes.push(table::put(table::by_hash(&one.hash), table::encode(&named)));
    }
}

fn not_registered(name: &str, version: Option<&str>) -> Error {
    let what = version.map_or_else(|| name.to_owned(), |version| format!("{name} {version}"));
    Error::new(
        Code::WorkflowNotFound,
        format!("no workflow {what} is registered; deploy it, or check name and version"),
    )
}

/// Compiles the documents of a request. This blocks.
pub(crate) fn compile_source(source: &str, format: Format) -> Result<Vec<CompiledDocument>> {
    compile_documents(source, format).map_err(|faults| {
        Error::new(Code::InvalidIr, faults.to_string()).with_details(json!({ "faults": faults.list() }))
    })
}

/// The error for a compiler that panicked.
pub(crate) fn not_compiled() -> Error {
    Error::new(Code::Internal, "the document could not be compiled")
}

/// Every workflow that a definition may start, with the version that it pins.
fn children(definition: &Definition) -> BTreeSet<(String, String)> {
    let mut children: BTreeSet<_> =
        definition.workflows.iter().map(|(name, version)| (name.clone(), version.to_string())).collect_tree();
    let mut pinned = |name: &Template, version: &Option<Version>| {
        let name = name.constant().and_then(|name| name.as_str().map(str::to_owned));
        children.extend(name.zip(version.as_ref().map(Version::to_string)));
    };
    for step in &definition.steps {
        if let Kind::Workflow { name, version, .. } = &step.kind {
            pinned(name, version);
        }
        if let Some(UndoAction::Workflow { name, version, .. }) = step.compensate.as_ref().map(|undo| &undo.action) {
            pinned(name, version);
        }
    }
    children
}

fn children_missing(definition: &Definition, missing: &[(String, String)]) -> Error {
    let listed: Vec<_> = missing.iter().map(|(name, version)| format!("{name} {version}")).collect();
    let message = format!(
        "{} {} starts workflows that are not registered: {}; deploy them first, or all together",
        definition.name,
        definition.version,
        listed.join(", ")
    );
    let children = missing.iter().map(|(name, version)| json!({ "name": name, "version": version }));
    Error::new(Code::ChildNotRegistered, message).with_details(json!({ "children": children.collect::<Vec<_>>() }))
}
