//! Withdrawn versions. Such a version is not the latest, and no execution starts on it or migrates to it. Its
//! executions, their next runs and the children that pin it are not affected.

use std::sync::Arc;

use orbit_raft::Part;
use orbit_raft::internal::PartKind;
use orbit_wire::engine::DefinitionRecord;
use semver::Version;
use serde_json::json;
use workflow::definition::Definition;
use workflow::internal::working::LoadedDefinition;

use super::{Definitions, not_registered};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::storage::table;

/// The name that stands for the latest version in a migration.
pub(crate) const LATEST: &str = "latest";
/// The `reason` in the details of the error for a withdrawn version.
const WITHDRAWN: &str = "WITHDRAWN";

impl Definitions {
    /// The definition to migrate to: a version or `latest`. The read is linearizable.
    pub(crate) async fn resolve_target(&self, name: &str, version: &str) -> Result<Arc<LoadedDefinition>> {
        self.catch_up().await?;
        self.local_target(name, version)
    }

    /// Like [`Self::resolve_target`], according to this node's replica.
    pub(crate) fn local_target(&self, name: &str, version: &str) -> Result<Arc<LoadedDefinition>> {
        self.unless_withdrawn(self.resolve_locally(name, Some(version).filter(|version| *version != LATEST))?)
    }

    /// The definition for a new top-level execution, by default the latest.
    ///
    /// A start that names its version needs no quorum of the metadata group. A node therefore accepts a start of a
    /// withdrawn version until its own replica has applied the withdrawal.
    pub(crate) async fn resolve_for_start(&self, name: &str, version: Option<&str>) -> Result<Arc<LoadedDefinition>> {
        let definition = self.resolve(name, version).await?;
        if version.is_none() || self.withdrawn_at_ms(&definition)?.is_none() {
            return Ok(definition);
        }
        // Catch up before refusing: the version may just have been reinstated through another node.
        self.catch_up().await?;
        self.unless_withdrawn(definition)
    }

    fn unless_withdrawn(&self, definition: Arc<LoadedDefinition>) -> Result<Arc<LoadedDefinition>> {
        if self.withdrawn_at_ms(&definition)?.is_none() {
            return Ok(definition);
        }
        let (name, version) = (&definition.name, &definition.version);
        Err(withdrawn(format!("{name} {version} is withdrawn; use another version, or reinstate it"), version))
    }

    fn withdrawn_at_ms(&self, definition: &Definition) -> Result<Option<u64>> {
        let versions = self.local_versions(&definition.name)?;
        versions.get(&definition.version).map_or(Ok(None), |entry| self.withdrawal_of(entry))
    }

    /// Withdraws a version, and returns the time since which it is withdrawn. Idempotent.
    pub(crate) async fn withdraw(&self, name: &str, version: &str) -> Result<u64> {
        let record = self.current_record(name, version).await?;
        if let Some(time_ms) = record.withdrawn_at_ms {
            return Ok(time_ms);
        }
        let cluster = self.meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?;
        format::require(format::MIGRATIONS, cluster.as_deref())?;
        let now_ms = self.meta.now_ms();
        self.rewrite(name, version, DefinitionRecord { withdrawn_at_ms: Some(now_ms), ..record }).await?;
        Ok(now_ms)
    }

    /// Undoes a withdrawal. Idempotent.
    pub(crate) async fn reinstate(&self, name: &str, version: &str) -> Result<()> {
        let record = self.current_record(name, version).await?;
        if record.withdrawn_at_ms.is_none() {
            return Ok(());
        }
        self.rewrite(name, version, DefinitionRecord { withdrawn_at_ms: None, ..record }).await
    }

    /// The latest version according to this node's replica. `None` if all are withdrawn.
    pub(crate) fn local_latest(&self, name: &str) -> Result<Option<String>> {
        self.latest(name).or_else(|error| if withdrawn_version(&error).is_some() { Ok(None) } else { Err(error) })
    }

    async fn current_record(&self, name: &str, version: &str) -> Result<DefinitionRecord> {
        self.catch_up().await?;
        self.record(name, version)?.ok_or_else(|| not_registered(name, Some(version)))
    }

    /// Overwrites a definition's record. The write needs no precondition: records are never deleted, and their other
    /// fields never change.
    async fn rewrite(&self, name: &str, version: &str, record: DefinitionRecord) -> Result<()> {
        let writes = vec![table::put(table::definition(name, version), table::encode(&record))];
        let part = Part { kind: PartKind::Definitions.into(), writes, ..Part::default() };
        self.peers.propose(&self.meta, "", vec![part]).await?;
        // Report a failure as `OUTCOME_UNKNOWN`, because any other code would tell the caller that nothing has changed.
        self.catch_up().await.map_err(|error| Error::new(Code::OutcomeUnknown, error.message))
    }
}

/// The version that was refused, if a withdrawal caused the error.
pub(crate) fn withdrawn_version(error: &Error) -> Option<&str> {
    error.details.as_deref().filter(|details| details["reason"] == WITHDRAWN)?["version"].as_str()
}

pub(super) fn all_withdrawn(name: &str, newest: &Version) -> Error {
    withdrawn(format!("every version of {name} is withdrawn; deploy a new one, or reinstate one"), newest)
}

fn withdrawn(message: String, version: &Version) -> Error {
    let details = json!({ "reason": WITHDRAWN, "version": version.to_string() });
    Error::new(Code::WorkflowNotFound, message).with_details(details)
}
