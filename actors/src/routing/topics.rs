//! Reads of keyed signals and their waits.

use orbit_raft::Environment;
use orbit_wire::api as pb;

use super::ShardClient;
use crate::correlation::view;
use crate::error::Result;

impl<E: Environment> ShardClient<E> {
    pub(crate) async fn undelivered_signals(&self, workflow: &str, limit: usize) -> Result<Vec<pb::KeyedSignal>> {
        self.read_current_rows(|reader| view::undelivered(reader, workflow, limit)).await
    }

    pub(crate) async fn topic(&self, topic: &[u8]) -> Result<pb::ListKeyedSignalsResponse> {
        self.read_current_rows(|reader| view::of_topic(reader, topic)).await
    }
}
