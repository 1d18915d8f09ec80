//! Reports which executions a batch migration could move, one page of executions per request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_wire::api as pb;
use workflow::internal::CollectTree;

use super::EngineCore;
use super::batches::{MigrationTarget, distinct_ids};
use crate::api::query::{ExecutionQuery, IdPage};
use crate::error::{Code, Error, Result};
use crate::execution::request::Migrate;
use crate::queries::migration::RecoveryReport;
use crate::storage::read::ANSWER_BYTES_MAX;

const PAGE_SIZE: usize = 1_000;
const CONCURRENT_CHECKS: usize = 4;
const EXAMPLES_MAX: usize = 5;

impl EngineCore {
    /// Checks the page at the query's cursor. It selects executions as a batch with the same query and ids does.
    pub async fn check_migration(
        &self,
        mut query: ExecutionQuery,
        execution_ids: Option<&[String]>,
        target: &MigrationTarget,
    ) -> Result<pb::CheckMigrationResponse> {
        let router = self.router()?;
        let definition = self.batch_definition(&query, execution_ids, &target.version).await?;
        let page = if let Some(ids) = execution_ids {
            self.page_of_ids(query, ids).await?
        } else {
            query.filter.limit = PAGE_SIZE;
            router.list_ids(query.open_by_default()).await?
        };
        let (version, mut report) = (definition.version.to_string(), Report::default());
        let MigrationTarget { at_next_run, drop_compensations, update_queued_tasks, .. } = *target;
        let migrate = &Migrate { at_next_run, drop_compensations, update_queued_tasks, ..Migrate::to(definition) };
        let check = |id: String| {
            let router = Arc::clone(&router);
            async move {
                let mut checked = router.shard(&id).check_migration(&id, migrate).await?;
                checked.warnings.extend(finding_of(&router.migration_report(&id, migrate).await));
                Ok(checked)
            }
        };
        let next_cursor = page.process(CONCURRENT_CHECKS, check, |id, result| report.add(id, result)).await?;
        let (obstacles, warnings) = (report.obstacles.into_sorted(), report.warnings.into_sorted());
        Ok(pb::CheckMigrationResponse { version, obstacles, warnings, next_cursor, ..report.totals })
    }

    /// A page of those `ids` that match the query. Its cursors are offsets into the distinct ids.
    async fn page_of_ids(&self, mut query: ExecutionQuery, ids: &[String]) -> Result<IdPage> {
        let ids = distinct_ids(ids)?;
        let invalid = || Error::new(Code::InvalidRequest, "invalid cursor for these ids; start again without one");
        let from = query.filter.cursor.take().map_or(Some(0), |cursor| cursor.parse::<usize>().ok());
        let from = from.filter(|from| *from <= ids.len()).ok_or_else(invalid)?;
        let to = ids.len().min(from + PAGE_SIZE);
        let mut page: Vec<_> = (from..to).map(|index| (ids[index].clone(), (index + 1).to_string())).collect();
        if query.has_filter() {
            let matches = BTreeSet::from_iter(self.router()?.filter_ids(query, ids[from..to].to_vec()).await?);
            page.retain(|(id, _)| matches.contains(id));
        }
        Ok(IdPage { ids: page, next_cursor: (to < ids.len()).then(|| to.to_string()) })
    }
}

/// One finding for a whole report. It names no child, so that executions with the same finding form one group.
fn finding_of(report: &RecoveryReport) -> Option<pb::MigrationFinding> {
    report.warnings.first()?;
    let effect = if report.repeats.is_empty() { "has warnings" } else { "repeats work with new idempotency keys" };
    let message = format!("a waiting redrive then {effect}; a dry run of one execution has the details");
    Some(pb::MigrationFinding { step: None, message })
}

#[derive(Default)]
struct Report {
    totals: pb::CheckMigrationResponse,
    obstacles: FindingGroups,
    warnings: FindingGroups,
}

impl Report {
    /// Counts an execution. Fails if the error is not specific to it.
    fn add(&mut self, id: &str, result: Result<pb::MigrateExecutionResponse>) -> Result<()> {
        let obstacle = |message: &str| vec![pb::MigrationFinding { step: None, message: message.to_owned() }];
        match result {
            Ok(checked) if checked.outcome == "refused" => self.add_refused(id, checked.obstacles),
            Ok(checked) if checked.outcome == "unchanged" => self.totals.unchanged += 1,
            Ok(checked) => {
                self.totals.movable += 1;
                self.warnings.add(id, checked.warnings);
            }
            Err(error) => match error.code {
                Code::NoLeader | Code::Overloaded | Code::ClusterFormat => return Err(error),
                Code::NotFound => self.add_refused(id, obstacle("the execution does not exist")),
                _ => self.add_refused(id, obstacle(&error.message)),
            },
        }
        Ok(())
    }

    fn add_refused(&mut self, id: &str, obstacles: Vec<pb::MigrationFinding>) {
        self.totals.refused += 1;
        self.obstacles.add(id, obstacles);
    }
}

/// Counts and examples by message and step.
#[derive(Default)]
struct FindingGroups(BTreeMap<(String, Option<String>), pb::FindingGroup>);

impl FindingGroups {
    fn add(&mut self, id: &str, findings: Vec<pb::MigrationFinding>) {
        for key in findings.into_iter().map(|finding| (finding.message, finding.step)).collect_tree::<BTreeSet<_>>() {
            let group = self.0.entry(key).or_default();
            group.count += 1;
            if group.execution_ids.len() < EXAMPLES_MAX {
                group.execution_ids.push(id.to_owned());
            }
        }
    }

    fn into_sorted(self) -> Vec<pb::FindingGroup> {
        let named = |((message, step), group)| pb::FindingGroup { step, message, ..group };
        let mut groups: Vec<_> = self.0.into_iter().map(named).collect();
        groups.sort_by_key(|group| Reverse(group.count));
        truncate_groups(&mut groups);
        groups
    }
}

/// Keeps the leading groups that fit into a third of a response.
pub(super) fn truncate_groups(groups: &mut Vec<impl prost::Message>) {
    let mut bytes = 0;
    groups.retain(|group| {
        bytes += group.encoded_len();
        bytes <= ANSWER_BYTES_MAX / 3
    });
}
