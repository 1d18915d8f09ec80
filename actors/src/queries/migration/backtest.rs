//! Backtests one execution where it is stored, because a history can be far larger than the candidate document.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use workflow::internal::working::{LoadedDefinition, backtest};
use workflow::internal::{BacktestDifference, StopFlag};

use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::routing::{LocalReplica, ShardClient, ShardRead};
use crate::storage::read::history::{WHOLE_BYTES_MAX, WHOLE_EVENTS_MAX, whole_history};
use crate::wire_format::{Constant, constant};

/// A document to backtest, which need not be deployed.
#[derive(Debug)]
pub struct Candidate {
    /// The compiled document.
    pub definition: Arc<LoadedDefinition>,
    pub(crate) normal_form: Arc<str>,
}

impl ShardClient {
    /// The differences that the candidate makes to the newest run.
    pub(crate) async fn backtest(&self, id: String, candidate: &Candidate) -> Result<Vec<BacktestDifference>> {
        let (normal_form, definition) = (Arc::clone(&candidate.normal_form), Some(Arc::clone(&candidate.definition)));
        let differences = self.read(Backtest { id, normal_form, definition }).await?;
        Ok(differences.into_iter().map(|difference| difference.0).collect())
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Backtest {
    id: String,
    normal_form: Arc<str>,
    /// The compiled definition. It is not sent to other nodes, which rebuild it from the normal form.
    #[serde(skip)]
    definition: Option<Arc<LoadedDefinition>>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct WireDifference(#[serde(with = "DifferenceFields")] BacktestDifference);

#[derive(Serialize, Deserialize)]
#[serde(remote = "BacktestDifference")]
struct DifferenceFields {
    #[serde(deserialize_with = "constant")]
    kind: Constant,
    step: Option<String>,
    message: String,
    detail: Option<String>,
}

impl ShardRead for Backtest {
    const NAME: &'static str = "execution.backtest";
    const IS_CANCELLABLE: bool = true;
    type Output = Vec<WireDifference>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let (Self { id, normal_form, definition }, group) = (self.clone(), replica.group().clone());
        // Catch up only if the execution is missing. The list request that found the execution has already brought this
        // replica up to date, unless that request read a different replica.
        replica.read_immutable(|| group.read(|reader| reader.position(id.as_bytes())).map_err(of_storage)).await?;
        let trial = move |stop: &StopFlag| {
            let history = group.read(|reader| whole_history(reader, &id))?.ok_or_else(too_large)?;
            let definition =
                definition.map_or_else(|| LoadedDefinition::from_normal_form(&normal_form).map(Arc::new), Ok);
            let definition = definition.map_err(untested)?;
            let differences = stop.scope(|| backtest(&definition, &id, &history)).map_err(untested)?;
            Ok(differences.into_iter().map(WireDifference).collect())
        };
        replica.router.budgets.trials.run(trial).await
    }
}

fn untested(reason: impl ToString) -> Error {
    Error::new(Code::InvalidRequest, reason.to_string())
}

fn too_large() -> Error {
    let limits = format!("{WHOLE_EVENTS_MAX} events or {} MiB", WHOLE_BYTES_MAX >> 20);
    untested(format!("the history exceeds {limits}; export it, and backtest the file"))
}
