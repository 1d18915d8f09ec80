//! Runs the reports that read all shards while some are unavailable.

use super::EngineCore;
use crate::error::Result;
use crate::routing::partial;

/// The shards that a report must cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// The report fails unless it can read all shards.
    Complete,
    /// The report omits the unavailable shards.
    Partial,
}

impl Coverage {
    /// The coverage for the `partial` field of a request.
    #[must_use]
    pub fn of_flag(partial: bool) -> Self {
        if partial { Self::Partial } else { Self::Complete }
    }
}

impl EngineCore {
    /// Runs a report, and returns it with the shards that it omits. It must not change anything.
    pub async fn report<T, E: From<crate::error::Error>>(
        &self,
        coverage: Coverage,
        report: impl Future<Output = Result<T, E>>,
    ) -> Result<(T, Vec<u32>), E> {
        let report = Box::pin(report);
        if coverage == Coverage::Complete {
            return Ok((report.await?, Vec::new()));
        }
        let omitted = self.router()?.unreadable_shards().await?;
        let found = partial::without_shards(&omitted, report).await?;
        Ok((found, omitted.into_iter().map(u32::from).collect()))
    }
}
