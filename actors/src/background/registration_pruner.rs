//! Deletes the cached registrations of worker sessions that have ended. Runs on the leader of the metadata group.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::routing::Router;

pub(super) async fn run(router: Arc<Router>) {
    let mut unknown = BTreeSet::new();
    loop {
        tokio::time::sleep(router.dispatcher.session_timeout()).await;
        let before = std::mem::take(&mut unknown);
        if router.definitions.meta().status().leader == Some(router.peers.me) {
            match router.prune_registrations(&before).await {
                Ok(now) => unknown = now,
                Err(error) => tracing::debug!(%error, "failed to prune worker registrations; retrying"),
            }
        }
    }
}
