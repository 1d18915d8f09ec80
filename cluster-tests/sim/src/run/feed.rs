//! A reader that follows the change feed through one node after another (I60).

use std::sync::Arc;

use orbit_cluster_tests::{History, feed};
use orbit_harness::Request;
use orbit_harness::load::{RetryingClient, Shared};
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::POLL_INTERVAL;
use crate::Plan;
use crate::placement::Origin;

/// Small, so that most pages end between the changes of a shard.
const PAGE_SIZE: u64 = 25;

/// Follows the feed until it is checked.
pub(super) struct FeedReader {
    stop: oneshot::Sender<()>,
    changes: JoinHandle<Vec<Value>>,
}

impl FeedReader {
    /// `None` if the cluster begins without the feed, or the run measures its traffic.
    pub(super) fn start(shared: &Arc<Shared>, plan: &Plan) -> Option<Self> {
        let has_feed = matches!(plan.placement.origin, Origin::New | Origin::Upgraded);
        (has_feed && plan.measurement.is_none()).then(|| {
            let (stop, stopped) = oneshot::channel();
            Self { stop, changes: tokio::spawn(follow(Arc::clone(shared), stopped)) }
        })
    }
}

/// Reads the rest of the feed, and compares it with histories that no longer change.
pub(super) async fn check<'a>(reader: Option<FeedReader>, histories: impl Iterator<Item = &'a History>) -> Vec<String> {
    let Some(FeedReader { stop, changes }) = reader else { return Vec::new() };
    drop(stop);
    match changes.await {
        Ok(changes) => feed::check(&changes, histories).iter().map(ToString::to_string).collect(),
        Err(error) => vec![format!("I60 the reader of the feed gave up: {error}")],
    }
}

async fn follow(shared: Arc<Shared>, mut stopped: oneshot::Receiver<()>) -> Vec<Value> {
    let mut changes = Vec::new();
    let mut cursor = Value::Null;
    for node in 0.. {
        let is_last = stopped.try_recv() != Err(oneshot::error::TryRecvError::Empty);
        let wait_ms = if is_last { 0 } else { 1_000 };
        let body = json!({"cursor": cursor, "start": "oldest", "limit": PAGE_SIZE, "wait_ms": wait_ms});
        let request = Request::post("changes", "", "/v1/changes:read", body);
        let mut page = RetryingClient::of(&shared, node).call(&request).await.body;
        let Value::Array(more) = page["changes"].take() else {
            shared.surprise(format!("I60 a read of the feed: {page}"));
            break;
        };
        changes.extend(more);
        cursor = page["cursor"].take();
        if page["has_more"] == false {
            if is_last && page["unavailable_shards"] == json!([]) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    changes
}
