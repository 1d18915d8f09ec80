//! The newest deliveries of a webhook, from all shards.

use std::sync::Arc;

use bytes::Bytes;
use orbit_wire::api::WebhookDelivery;
use serde::{Deserialize, Serialize};

use super::list::{first_items, merge_first};
use crate::error::Result;
use crate::routing::{LocalReplica, ReadRegistry, Router, ScatterRead};
use crate::storage::webhooks;
use crate::webhook::Webhook;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ListDeliveries>();
}

impl Router {
    /// The newest deliveries on all shards.
    pub(crate) async fn stored_deliveries(
        self: &Arc<Self>,
        webhook: &Webhook,
        limit: usize,
    ) -> Result<Vec<WebhookDelivery>> {
        let parts = self.scatter(ListDeliveries { identity: webhook.identity().into(), limit }).await?;
        merge_first(parts, limit, row_key).iter().map(|(_, row)| webhooks::decode_delivery(row)).collect()
    }
}

#[derive(Serialize, Deserialize)]
struct ListDeliveries {
    identity: Bytes,
    limit: usize,
}

impl ScatterRead for ListDeliveries {
    const NAME: &'static str = "webhooks.deliveries";
    type Output = Vec<(Bytes, Bytes)>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        first_items(replicas, self.limit, row_key, |_, reader| webhooks::log(reader, &self.identity, self.limit)).await
    }
}

fn row_key((key, _): &(Bytes, Bytes)) -> Bytes {
    key.clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_round_trip;

    #[test]
    fn wire_form_is_stable() {
        assert_eq!(ListDeliveries::NAME, "webhooks.deliveries");
        assert_round_trip::<ListDeliveries>(r#"{"identity":"0x01","limit":1}"#);
        assert_round_trip::<<ListDeliveries as ScatterRead>::Output>(r#"[["0x01","0x02"]]"#);
    }
}
