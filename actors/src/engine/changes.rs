//! The change feed.

use std::time::Duration;

use orbit_wire::api as pb;

use super::EngineCore;
use crate::error::{Code, Error, Result};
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
        // A node that is cut off still takes itself for the leader of some shards. It would return empty pages forever.
        let mut state = self.running()?.cluster.cut_off.subscribe();
        let cut_off = async move { state.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone()) };
        let router = self.router()?;
        tokio::select! {
            biased;
            Some(reason) = cut_off => Err(Error::new(Code::NoLeader, reason)),
            page = router.read_changes((self.0.identity.cluster, cursor), filter, limit, wait) => page,
        }
    }
}
