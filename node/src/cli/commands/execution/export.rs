//! The history file that `orbit history --output json` writes, and that `replay` and `backtest` read.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use orbit_client::migration::Annotation;
use orbit_client::responses::{HistoryPage, State};
use orbit_client::{Call, Client};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use workflow::internal::working::{Event, LoadedDefinition, Migration, Recorded};

use crate::cli::Error;
use crate::cli::args::source;
use crate::cli::output::annotation;

/// A history that can be replayed without a node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HistoryExport {
    pub(crate) execution_id: String,
    pub(crate) run: u32,
    events: Vec<Box<RawValue>>,
    /// The normalized definition with which the run began.
    definition: Box<RawValue>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    annotations: Vec<Box<RawValue>>,
    /// The normalized definitions to which the run was migrated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    definitions: Vec<Box<RawValue>>,
    /// True if the payloads were omitted or hidden.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) without_payloads: bool,
}

/// Normalized definitions, by workflow and version.
pub(super) type DefinitionCache = BTreeMap<(String, String), Box<RawValue>>;

impl HistoryExport {
    /// Fetches the definitions that a history used.
    pub(crate) async fn fetch(client: &Client, history: HistoryPage) -> Result<Self, Error> {
        let has_placeholder = history.events.iter().any(|event| event.get().contains(r#"{"redacted":true}"#));
        let without_payloads = has_placeholder && client.has_hidden_payloads().await;
        Ok(Self { without_payloads, ..Self::fetch_cached(client, history, &mut DefinitionCache::new()).await? })
    }

    pub(super) async fn fetch_cached(
        client: &Client,
        history: HistoryPage,
        cache: &mut DefinitionCache,
    ) -> Result<Self, Error> {
        let HistoryPage { execution_id, run, events, annotations, .. } = history;
        let call = Call::get(["v1", "executions", &execution_id]).query("run", Some(run));
        let State { workflow, version, .. } = client.send(&call).await?.read()?;
        let mut migrations = annotation::read(&annotations)?;
        migrations.retain(Annotation::is_migration_in_place);
        // Prefer the history to the state, because the run may have been migrated since the history was read.
        let first = match events.first().map(|event| Recorded::from_json(event.get())) {
            Some(Ok(Recorded { event: Event::WorkflowCreated(created), .. })) => created.version.clone(),
            _ => migrations.first().map_or(version, |migration| migration.from_version.clone()),
        };
        let mut fetch = async |version: &str| -> Result<Box<RawValue>, Error> {
            let key = (workflow.clone(), version.to_owned());
            if let Some(known) = cache.get(&key) {
                return Ok(known.clone());
            }
            let definition = client.send(&Call::get(["v1", "workflows", &workflow, version])).await?.read()?;
            Ok(cache.entry(key).or_insert(definition).clone())
        };
        let (definition, mut definitions) = (fetch(&first).await?, Vec::new());
        for version in migrations.iter().map(|migration| migration.version.as_str()).collect::<BTreeSet<_>>() {
            definitions.push(fetch(version).await?);
        }
        Ok(Self { execution_id, run, events, definition, annotations, definitions, without_payloads: false })
    }

    pub(crate) fn read(path: &Path) -> Result<Self, Error> {
        let invalid = |why| Error::NoHistory { file: path.display().to_string(), why };
        let text = source::read(path)?.map_err(|fault| invalid(fault.to_string()))?;
        serde_json::from_str(&text).map_err(|error| invalid(error.to_string()))
    }

    pub(crate) fn require_payloads(&self) -> Result<(), Error> {
        if self.without_payloads { Err(Error::NoPayloads(self.execution_id.clone())) } else { Ok(()) }
    }

    pub(crate) fn events(&self) -> Result<Vec<Recorded>, String> {
        let events = self.events.iter().map(|event| Recorded::from_json(event.get())).zip(1_u64..);
        events.map(|(event, position)| event.map_err(|error| format!("event {position}: {error}"))).collect()
    }

    /// The first definition, and the migrations that follow it.
    pub(crate) fn definitions(&self) -> Result<(Arc<LoadedDefinition>, Vec<Migration>), String> {
        let mut definitions = Vec::new();
        for json in [&self.definition].into_iter().chain(&self.definitions) {
            let definition = LoadedDefinition::from_normal_form(json.get());
            definitions.push(Arc::new(definition.map_err(|error| format!("its definition: {error}"))?));
        }
        let mut migrations = Vec::new();
        for json in &self.annotations {
            let annotation: Annotation =
                serde_json::from_str(json.get()).map_err(|error| format!("its annotations: {error}"))?;
            if annotation.is_migration_in_place() {
                let Annotation { seq, version, definition_hash, revised_steps, .. } = annotation;
                let definition = definitions.iter().find(|definition| definition.hash == definition_hash).cloned();
                let missing = || format!("it lacks the definition of version {version} ({definition_hash})");
                migrations.push(Migration { seq, definition: definition.ok_or_else(missing)?, revised_steps });
            }
        }
        Ok((definitions.swap_remove(0), migrations))
    }
}
