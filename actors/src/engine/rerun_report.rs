//! Compares a planned rerun with the other executions that share its work: earlier reruns, children and ancestors.

use workflow::internal::CollectTree;
use workflow::internal::working::Event;

use super::EngineCore;
use super::rerun_chain::RerunChain;
use crate::error::{Code, Error, Result};
use crate::format;
use crate::queries::migration::{OTHERS_MAX, ReadParentUnit, RecoveryReport, RerunContext};

impl EngineCore {
    pub(super) async fn rerun_report(
        &self,
        origin_id: &str,
        chain: &RerunChain,
        context: &mut RerunContext,
        kept: &[Event],
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<RecoveryReport> {
        let (router, mut found) = (self.router()?, std::mem::take(&mut context.repeats));
        let kept: Vec<_> =
            kept.iter().filter(|event| matches!(event, Event::StepScheduled(_))).filter_map(Event::step).collect();
        let of_ancestors = self.check_ancestors(&chain.owner, context, !kept.is_empty()).await?;
        let accounted = (kept.into_iter().cloned().collect_tree(), std::mem::take(&mut found.inherited));
        let mut report = router.report_repeats(&chain.owner, found, may_read).await;
        self.report_redriven(chain, &mut report).await?;
        let mut others = self.predecessors(origin_id, OTHERS_MAX + 1).await?;
        others.retain(|id| report.repeats.iter().all(|named| named.execution_id != *id));
        others.extend_from_slice(&chain.others);
        router.report_others(&mut report, &others, Some(accounted), may_read).await;
        report.warnings.extend(of_ancestors);
        report.warnings.extend((context.forgotten_signals > 0).then(|| {
            let count = context.forgotten_signals;
            format!("the rerun does not get the signals that its repeated waits had taken ({count}); send them again")
        }));
        report.warnings.extend(context.partly_undone_function.iter().map(|function| {
            format!(
                "compensated steps run again with the function's old random values; if one is a key, such as a \
                 payment's UUID, rerun from `{function}` instead"
            )
        }));
        Ok(report)
    }

    /// Adds the executions before the start of `chain`, from the earliest one that was redriven after its rerun.
    pub(super) async fn report_redriven(&self, chain: &RerunChain, report: &mut RecoveryReport) -> Result<()> {
        let is_new = |id: &&String| **id != chain.owner && !chain.others.contains(id);
        let redriven = chain.next.as_ref().filter(|next| next.is_redriven).map(|next| &next.execution_id);
        let Some(first) = redriven.filter(is_new) else { return Ok(()) };
        report.add_unknown(first, "it was redriven after its rerun");
        let record = match self.shard(first)?.run_record(first, None).await {
            Err(error) if error.code == Code::NotFound => return Ok(()),
            record => record?,
        };
        for id in self.rerun_chain(first, &record, first).await?.others.iter().filter(is_new) {
            report.add_unknown(id, "it may have been redriven too");
        }
        Ok(())
    }

    /// The work of a child that has succeeded belongs to its ancestors. Refuses a rerun that could undo such work, or
    /// that keeps what they have undone. Returns warnings.
    async fn check_ancestors(&self, id: &str, context: &RerunContext, keeps_work: bool) -> Result<Vec<String>> {
        let (mut child, mut next, mut warnings) = (id.to_owned(), context.parent.clone(), Vec::new());
        warnings.extend(next.iter().map(|parent| {
            format!(
                "a rerun has no parent: `execution.parent_id` is null, and {} does not get its result",
                parent.execution_id
            )
        }));
        // Older nodes lack the read.
        next.take_if(|_| self.shard(id).is_ok_and(|shard| shard.require_format(format::SAFE_RECOVERY).is_err()));
        // The loop ends, because the id of a parent is shorter than that of its child.
        while let Some(link) = next {
            let parent = link.execution_id.clone();
            let Some(unit) = self.shard(&parent)?.read(ReadParentUnit(link)).await? else { break };
            let replacement = unit.child_id.filter(|last| *last != child);
            let refusal = match &context.compensable_step {
                _ if replacement.is_some() => None,
                _ if unit.is_compensated && keeps_work => Some(format!("{parent} has compensated the work of {id}")),
                Some(step) if unit.happened => {
                    Some(format!("{parent} relies on `{step}`, which a rerun of {id} could undo"))
                }
                _ => None,
            };
            if let Some(reason) = refusal {
                return Err(Error::new(
                    Code::InvalidRequest,
                    format!("{reason}; rerun {parent}, or rerun from an earlier step"),
                ));
            }
            for (old, new) in [(&child, replacement), (&parent, unit.superseded_by)] {
                warnings.extend(new.map(|new| format!("{old} is superseded by {new}, whose work runs again")));
            }
            (child, next) = (parent, unit.grandparent);
        }
        Ok(warnings)
    }
}
