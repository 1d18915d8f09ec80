//! The change feed.

use std::time::Duration;

use orbit_wire::api as pb;

use super::EngineCore;
use crate::error::Result;
use crate::queries::changes::{ChangeFilter, FeedStart};

impl EngineCore {
    /// A new cursor.
    pub async fn change_cursor(&self, start: FeedStart) -> Result<String> {
        self.router()?.change_cursor(self.0.identity.cluster, start).await
    }

    /// The changes after a cursor. If none matches, waits for one.
    pub async fn read_changes(
        &self,
        cursor: &str,
        filter: &ChangeFilter,
        limit: usize,
        wait: Duration,
    ) -> Result<pb::ReadChangesResponse> {
        self.router()?.read_changes((self.0.identity.cluster, cursor), filter, limit, wait).await
    }
}
