//! Pages of the schedules of all shards.

use std::sync::Arc;

use orbit_wire::engine::ScheduleRecord;
use prost::Message;
use serde::{Deserialize, Serialize};

use super::list::{first_items, merge_first};
use crate::error::Result;
use crate::routing::{LocalReplica, ReadRegistry, Router, ScatterRead};
use crate::storage::schedule;
use crate::wire_format::Proto;

/// Approximate maximum size of the records that one node contributes to a page.
const LIST_BYTES_MAX: usize = 8 << 20;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ListSchedules>();
}

impl Router {
    /// Up to `limit` schedules after the id `after`, and true if more follow. With `workflows`, only those that start
    /// one of them.
    pub(crate) async fn schedules(
        self: &Arc<Self>,
        workflows: Option<&[String]>,
        after: &str,
        limit: usize,
    ) -> Result<(Vec<(String, ScheduleRecord)>, bool)> {
        let read = ListSchedules { workflows: workflows.map(<[_]>::to_vec), after: after.to_owned(), limit: limit + 1 };
        let listed = merge_first(self.scatter(read).await?, limit + 1, listed_id);
        let total = listed.len();
        let records: Vec<_> = listed.into_iter().take(limit).map_while(|(id, record)| Some((id, record?.0))).collect();
        let has_more = records.len() < total;
        Ok((records, has_more))
    }
}

#[derive(Serialize, Deserialize)]
struct ListSchedules {
    workflows: Option<Vec<String>>,
    after: String,
    limit: usize,
}

/// A schedule's id, and its record if that fits into the response. A page ends before the first id without one.
type ListItem = (String, Option<Proto<ScheduleRecord>>);

fn listed_id((id, _): &ListItem) -> String {
    id.clone()
}

impl ScatterRead for ListSchedules {
    const NAME: &'static str = "schedules.list";
    type Output = Vec<ListItem>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        let matches = |name: &str| self.workflows.as_ref().is_none_or(|names| names.iter().any(|one| one == name));
        let items = first_items(replicas, self.limit, listed_id, |_, reader| {
            let records = schedule::list(reader, matches, &self.after, self.limit)?;
            Ok(records.into_iter().map(|(id, record)| (id, Some(Proto(record)))).collect())
        });
        let mut items = items.await?;
        let mut bytes = 0;
        for (_, record) in &mut items {
            record.take_if(|_| bytes >= LIST_BYTES_MAX);
            bytes += record.as_ref().map_or(0, |record| record.0.encoded_len());
        }
        Ok(items)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_round_trip;

    #[test]
    fn wire_form_is_stable() {
        assert_eq!(ListSchedules::NAME, "schedules.list");
        assert_round_trip::<ListSchedules>(r#"{"workflows":["w"],"after":"a","limit":1}"#);
        assert_round_trip::<<ListSchedules as ScatterRead>::Output>(r#"[["b","0x"],["c",null]]"#);
    }
}
