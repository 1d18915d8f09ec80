//! The precondition that a batch sends with each command. `execution::condition` tests it.

use std::collections::BTreeSet;
use std::sync::Arc;

use orbit_wire::engine::BatchRecord;
use orbit_wire::engine::batch_record::Action;
use orbit_wire::node::BatchCondition;

use crate::api::query::ExecutionQuery;
use crate::error::{Error, Result};
use crate::execution::condition::Unmet;
use crate::format;
use crate::routing::{BatchTerms, Router};
use crate::storage::batch;

/// The selection of one chunk. It is empty for bare ids, and while an older node may ignore a condition.
#[derive(Default)]
pub(super) struct ChunkSelection {
    query: Option<ExecutionQuery>,
    /// The part of the condition that all executions share.
    shared: BatchCondition,
    replaced: Arc<BTreeSet<String>>,
    skips_repeats: bool,
}

impl ChunkSelection {
    pub(super) async fn new(router: &Arc<Router>, record: &BatchRecord) -> Result<Self> {
        let unfiltered = Self { skips_repeats: record.skips_repeats, ..Self::default() };
        // Only a cluster with the format stores `filter_of_ids`, although this node may not know that yet.
        let is_supported = router.formats.current() >= format::BATCH_CONDITIONS;
        let filter = record.filter.as_ref().filter(|_| is_supported).or(record.filter_of_ids.as_ref());
        let Some(filter) = filter.filter(|_| !record.under_way.is_empty()) else { return Ok(unfiltered) };
        let is_open_by_default = record.filter.is_some() && matches!(record.action, Some(Action::Migrate(_)));
        let query = batch::query(filter.clone())?;
        let query = if is_open_by_default { query.open_by_default() } else { query };
        let (served, replaced) = router.facts_for(query.clone(), &record.under_way).await?;
        let shared = BatchCondition { filter: Some(filter.clone()), is_open_by_default, served, ..Default::default() };
        Ok(Self { query: Some(query), shared, replaced, ..unfiltered })
    }

    /// The terms of one attempt. Call this before the preview, so that a command is sent only to the previewed state.
    pub(super) async fn terms(&self, router: &Arc<Router>, id: &str) -> Result<BatchTerms> {
        if self.query.is_none() && !self.skips_repeats {
            return Ok(BatchTerms::default());
        }
        let mut condition = BatchCondition { is_replaced: self.replaced.contains(id), ..self.shared.clone() };
        if self.skips_repeats {
            condition.position = Some(router.shard(id).target_state(id, None).await?.position.0);
        }
        Ok(BatchTerms { condition: Some(Arc::new(condition)), skips_repeats: self.skips_repeats })
    }

    /// True if the execution does not match now. Only the test in its commit allows an action; this one explains why
    /// there was none.
    pub(super) async fn excludes(&self, router: &Arc<Router>, id: &str, error: Option<&Error>) -> Result<bool> {
        let Some(query) = &self.query else { return Ok(false) };
        if error.and_then(Unmet::of) == Some(Unmet::Filter) {
            return Ok(true);
        }
        Ok(router.match_ids(query.clone(), &[id.to_owned()]).await? == [false])
    }
}
