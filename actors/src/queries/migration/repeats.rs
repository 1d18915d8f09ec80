//! Finds the finished work that a redrive or rerun would repeat, in an execution and its children.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::block_in_place;
use orbit_wire::api as pb;
use orbit_wire::engine::{RunRecord, Successor};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};
use workflow::internal::CollectTree;
use workflow::internal::working::{AffectedChild, AffectedWork, Migrate, Recovery, RedriveOptions, Run, is_child_of};
use workflow::internal::working::{Forecast, LoadedDefinition, has_standing_work};
use workflow::key::{Key, ROOT};
use workflow::state::{RunStatus, Status};

use super::forecast::{Harms, LISTED_MAX, Listed};
use super::{fold_of, history_for};
use super::{prepare_copy, target_definition, with_copy};
use crate::api::Redrive;
use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::execution::child::Continuation;
use crate::execution::migrate::RESTORED_FAILURE;
use crate::execution::request::redrive_command;
use crate::format;
use crate::routing::{LocalReplica, Router, ShardRead};
use crate::storage::read::not_found;

/// Maximum children that are read for one report.
const CHILDREN_MAX: usize = 1_000;
/// Maximum other executions of a rerun chain that are read for one report.
pub(crate) const OTHERS_MAX: usize = 10;
const CONCURRENT_READS: usize = 8;
/// Maximum time for one report, so that a shard without a leader does not hold up a redrive.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum units in a warning.
const NAMED_MAX: usize = 5;

/// The warnings about a redrive or rerun, and the work that it repeats.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)] // as in docs/api.md
pub struct RecoveryReport {
    pub warnings: Vec<String>,
    pub repeats: Vec<pb::RepeatedWork>,
    pub also_redriven: Vec<String>,
    pub if_succeeds: Vec<pb::ForecastChange>,
    pub if_fails: Vec<pb::ForecastChange>,
    /// True if a failure would repeat work, or undo that of an execution that has completed.
    pub(super) has_harmful_failure: bool,
}

/// The findings in one execution.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Repeats {
    workflow: String,
    /// The reason why a child starts again.
    restart: Option<String>,
    /// The reason why a child neither continues nor starts again.
    refusal: Option<String>,
    /// Further warnings, which name no unit.
    notes: Vec<String>,
    /// True if a child had earlier runs, whose work is not listed.
    has_earlier_runs: bool,
    is_running: bool,
    units: Vec<String>,
    units_omitted: u64,
    children: Vec<AffectedChild>,
    /// The idempotency keys of the work that a rerun has taken over from its origin. Older nodes send the units'
    /// keys, which match nothing, so that such work is only listed twice.
    pub(crate) inherited: BTreeSet<String>,
    #[serde(default)]
    side_effects: SideEffects,
    #[serde(default)]
    harms: Harms,
    /// The rerun of a child that starts again. All its work is repeated.
    #[serde(default)]
    successor: Option<String>,
}

/// The effects of a redrive that its request does not suggest.
#[derive(Default, Serialize, Deserialize)]
struct SideEffects {
    /// The first units that run again although the request does not name them.
    unnamed: Vec<String>,
    unnamed_count: usize,
    /// The first violations of output contracts by a resolved output.
    violations: Vec<String>,
}

impl SideEffects {
    fn of(affected: &AffectedWork) -> Self {
        Self {
            unnamed: affected.unnamed.iter().take(LISTED_MAX).map(ToString::to_string).collect(),
            unnamed_count: affected.unnamed.len(),
            violations: affected.violations.iter().take(NAMED_MAX).cloned().collect(),
        }
    }
}

impl Repeats {
    /// The findings if none of the run's other results are used.
    fn new(context: &Context, run: &Run, affected: AffectedWork) -> Result<Self> {
        Ok(Self { harms: Harms::default(), ..Self::with_harms(context, run, affected, run.definition())? })
    }

    fn with_harms(context: &Context, run: &Run, affected: AffectedWork, definition: &LoadedDefinition) -> Result<Self> {
        let fold = fold_of(context, run)?;
        let mut children = affected.started_children(&run.facts(context.group.now_ms()), &fold);
        let mut forecast = Forecast::new(run, fold, &affected, definition);
        let AffectedWork { mut revised, uncorrected: mut notes, .. } = affected;
        if !revised.is_empty() && context.pause.may_repeat_lost_work(run.state().head.first_created_at_ms) {
            forecast.repeated.append(&mut revised);
            notes.push(format!("{} was restored from a backup; {RESTORED_FAILURE}", run.execution_id()));
        }
        // One more than is read shows that the report is incomplete.
        children.truncate(CHILDREN_MAX + 1);
        let inherited = run.state().units.iter().filter(|(_, unit)| unit.work.is_none());
        let Listed { names: units, omitted: units_omitted } = Listed::of(&forecast.repeated);
        Ok(Self {
            workflow: run.definition().name.clone(),
            is_running: !run.state().is_over(),
            notes,
            units,
            units_omitted,
            children,
            inherited: inherited.filter_map(|(_, unit)| unit.idempotency_key.clone()).collect_tree(),
            harms: Harms::new(&forecast, run.state().head.status == RunStatus::Completed),
            ..Self::default()
        })
    }

    /// The findings if the run's other results are kept, and its work goes on under `definition`.
    pub(super) fn keeping(
        context: &Context,
        run: &Run,
        affected: AffectedWork,
        definition: &LoadedDefinition,
    ) -> Result<Self> {
        let (id, mut found) = (run.execution_id(), Self::with_harms(context, run, affected, definition)?);
        if found.harms.kept_undone.count() > 0 {
            found.notes.push(format!(
                "the results of {id} are kept even if its end handlers have undone them; those handlers can run again"
            ));
        }
        let dropped = found.harms.dropped_signals.count();
        if dropped > 0 {
            found.notes.push(format!("{dropped} of the signals of {id} were not handled to the end, and are dropped"));
        }
        Ok(found)
    }

    fn of_child(context: &Context, run: &Run, record: &RunRecord, child: &AffectedChild) -> Result<Self> {
        if !is_child_of(run.state(), &child.parent) {
            return Err(not_found(&child.id, None));
        }
        let continuation = match &child.version {
            None => Continuation::Restart("its step starts from scratch or has another input".to_owned()),
            _ if context.formats.current() < format::SAFE_RECOVERY => {
                Continuation::Restart("the cluster format is below 5".to_owned())
            }
            Some(version) => Continuation::of(context, run, record.successor.as_ref(), version)?,
        };
        let (id, all) = (&child.id, AffectedWork::of_restart(&run.facts(context.group.now_ms())));
        Ok(match continuation {
            Continuation::Output(_) => Self::default(),
            Continuation::Refusal(reason) => {
                Self { refusal: Some(reason), ..Self::new(context, run, AffectedWork::default())? }
            }
            Continuation::Restart(reason) => {
                let note = |next: &Successor| {
                    format!("child {id} is superseded by {}, whose work runs again", next.execution_id)
                };
                let of_limit = context.definitions.limits()?.start_warning(&record.workflow, "the new child");
                let notes = record.successor.iter().map(note).chain(of_limit).collect();
                let has_earlier_runs = run.state().head.run > 1;
                let successor = record.successor.as_ref().map(|next| next.execution_id.clone());
                Self { restart: Some(reason), notes, has_earlier_runs, successor, ..Self::new(context, run, all)? }
            }
            Continuation::Redrive(definition, affected) => {
                let mut found = Self::keeping(context, run, affected, &definition)?;
                if child.has_retry && has_standing_work(run) {
                    found.notes.push(format!("if child {id} fails again, `retry` repeats its work in a new child"));
                }
                found
            }
        })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum FindRepeats {
    Redrive {
        request: Redrive,
        definition_hash: Option<String>,
        #[serde(default, skip_serializing_if = "RedriveOptions::is_empty")]
        options: RedriveOptions,
    },
    Child(AffectedChild),
    /// All work of another execution of a rerun chain, but for these units. With `None`, but for its inherited ones.
    Other {
        id: String,
        except: Option<BTreeSet<Key>>,
        /// The idempotency keys of work that a later execution has taken over, and accounts for. Two executions can
        /// have different work in the same unit.
        #[serde(default)]
        taken_over: BTreeSet<String>,
    },
    /// A migration without a redrive of its own. From format 6 on.
    Migration {
        id: String,
        definition_hash: String,
    },
}

impl ShardRead for FindRepeats {
    const NAME: &'static str = "execution.find_repeats";
    type Output = Repeats;

    async fn run(&self, replica: &LocalReplica) -> Result<Repeats> {
        let context = &replica.local.context;
        let (id, target) = match self {
            Self::Redrive { request, definition_hash: Some(hash), .. } => {
                (&request.execution_id, Some(target_definition(replica, hash).await?))
            }
            Self::Redrive { request, .. } => (&request.execution_id, None),
            Self::Child(child) => (&child.id, None),
            Self::Other { id, .. } => (id, None),
            Self::Migration { id, definition_hash } => (id, Some(target_definition(replica, definition_hash).await?)),
        };
        let find = |mut run: Run, record: &RunRecord| match self {
            Self::Child(child) => Repeats::of_child(context, &run, record, child),
            Self::Other { except, taken_over, .. } => {
                let units = run.state().units.under(ROOT).filter(|(key, unit)| {
                    except.as_ref().map_or(unit.work.is_some(), |keys| !keys.contains(*key))
                        && unit.idempotency_key.as_ref().is_none_or(|it| !taken_over.contains(it))
                });
                Repeats::new(
                    context,
                    &run,
                    AffectedWork::of_units(&run.facts(replica.now_ms()), units.map(|(key, _)| key)),
                )
            }
            Self::Migration { .. } => {
                let is_waiting = run.state().units.unresolved().any(|(_, unit)| unit.status == Status::Redriven);
                let Some(definition) = target.filter(|_| is_waiting) else { return Ok(Repeats::default()) };
                let command = Migrate { definition, drop_compensations: true, recovery: None };
                // The migration itself reports its refusal.
                Repeats::new(context, &run, command.affected_work(&run, replica.now_ms()).unwrap_or_default())
            }
            Self::Redrive { request, options, .. } => {
                let definition = target.unwrap_or_else(|| Arc::clone(run.definition()));
                let recovery = Some(Recovery::RedriveWith(redrive_command(request)?, options.clone()));
                run.lend_history(history_for(context, &run, options)?);
                let command = Migrate { definition: Arc::clone(&definition), drop_compensations: true, recovery };
                let affected = command.affected_work(&run, replica.now_ms());
                let affected = affected.map_err(|reason| Error::new(Code::NotRedrivable, reason))?;
                let side_effects = SideEffects::of(&affected);
                Ok(Repeats { side_effects, ..Repeats::keeping(context, &run, affected, &definition)? })
            }
        };
        prepare_copy(replica, id).await?;
        replica.router.budgets.reads.for_evaluation(|| block_in_place(|| with_copy(context, id, find))).await
    }
}

impl RecoveryReport {
    fn add(&mut self, id: &str, found: Repeats, may_read: bool) {
        let Repeats { restart, refusal, notes, has_earlier_runs, mut units, units_omitted, harms, .. } = found;
        self.add_harms(id, &harms, may_read);
        found.successor.iter().for_each(|rerun| self.add_repeat(rerun, 0, Vec::new()));
        self.warnings.extend(refusal.map(|reason| match may_read {
            true => format!("child {id} cannot continue, because {reason}"),
            false => format!("child {id} cannot continue, so its step fails again"),
        }));
        let count = units.len() as u64 + units_omitted;
        if count == 0 && !has_earlier_runs {
            return self.warnings.extend(notes);
        }
        units.retain(|_| may_read);
        let mut work = unit_names(&units, count);
        work.extend(has_earlier_runs.then(|| "all steps of its earlier runs".to_owned()));
        let reason = restart.filter(|_| may_read).map(|reason| format!("; this child starts again, because {reason}"));
        let (work, reason) = (work.join(", "), reason.unwrap_or_default());
        self.warnings
            .push(format!("work of {id} that was not undone runs again with new idempotency keys: {work}{reason}"));
        self.warnings.extend(notes);
        self.add_repeat(id, count - units.len() as u64, units);
    }

    fn add_repeat(&mut self, id: &str, units_omitted: u64, units: Vec<String>) {
        let (execution_id, change) = (id.to_owned(), "repeats".to_owned());
        self.repeats.push(pb::RepeatedWork { execution_id: id.to_owned(), units_omitted, units: units.clone() });
        self.if_succeeds.push(pb::ForecastChange { execution_id, change, units, units_omitted });
    }

    fn add_harms(&mut self, id: &str, harms: &Harms, may_read: bool) {
        self.if_succeeds.extend(harms.kept_undone.change(id, "keeps_undone", may_read));
        self.if_succeeds.extend(harms.dropped_signals.change(id, "drops_signal", may_read));
        if let Some(repeat) = harms.repeated_at_exit.change(id, "repeats", may_read) {
            let units = unit_names(&repeat.units, harms.repeated_at_exit.count()).join(", ");
            self.warnings.push(format!("the exit handler of {id} runs again with new idempotency keys: {units}"));
            self.add_repeat(id, repeat.units_omitted, repeat.units);
        }
        if let Some(repeat) = harms.repeated_on_failure.change(id, "repeats", may_read) {
            let units = unit_names(&repeat.units, harms.repeated_on_failure.count()).join(", ");
            self.warnings.push(format!("a new failure runs an end handler of {id} with new idempotency keys: {units}"));
            self.if_fails.push(repeat);
            self.has_harmful_failure = true;
        }
        let Some(undone) = harms.undone_on_failure.change(id, "undoes", may_read) else { return };
        if harms.has_completed {
            let units = unit_names(&undone.units, harms.undone_on_failure.count()).join(", ");
            self.warnings.push(format!("{id} has completed, but a failure of the rerun undoes its work: {units}"));
            self.has_harmful_failure = true;
        }
        self.if_fails.extend((self.if_fails.len() < LISTED_MAX).then_some(undone));
    }

    fn add_side_effects(&mut self, id: &str, effects: SideEffects, may_read: bool) {
        let SideEffects { mut unnamed, unnamed_count, mut violations } = effects;
        unnamed.retain(|_| may_read);
        if unnamed_count > 0 {
            let units = unit_names(&unnamed, unnamed_count as u64).join(", ");
            self.warnings.push(format!("the other failed and cancelled units of {id} also run again: {units}"));
        }
        self.also_redriven = unnamed;
        if !may_read && !violations.is_empty() {
            violations = vec!["the resolved output does not match the contract of its task".to_owned()];
        }
        self.warnings.extend(violations.iter().map(|violation| format!("{violation}; it is used all the same")));
    }

    pub(crate) fn add_unknown(&mut self, id: &str, reason: &str) {
        self.warnings.push(format!("finished work of {id} may run again with new idempotency keys: {reason}"));
        self.add_repeat(id, 0, Vec::new());
    }
}

/// The first keys of `count` units, and the number of the others. `keys` is empty if the caller may not read them.
fn unit_names(keys: &[String], count: u64) -> Vec<String> {
    let mut names: Vec<_> = keys.iter().take(NAMED_MAX).map(|key| format!("`{key}`")).collect();
    let others = count - names.len() as u64;
    names.extend((others > 0).then(|| format!("{others} {}", if keys.is_empty() { "of its units" } else { "more" })));
    names
}

impl Router {
    /// The report on a redrive. What cannot be read becomes a warning. It names only the units of workflows that
    /// `may_read` accepts.
    pub(crate) async fn redrive_report(
        self: &Arc<Self>,
        request: &Redrive,
        record: &RunRecord,
        migrate: Option<&crate::execution::request::Migrate>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> RecoveryReport {
        let (id, mut report) = (&request.execution_id, RecoveryReport::default());
        let definition = self.definitions.by_hash(&record.definition_hash).ok().flatten();
        let may_undo = definition.as_ref().is_some_and(|it| it.steps.iter().any(|step| step.compensate.is_some()));
        let may_repeat = definition.is_none_or(|it| AffectedWork::is_possible(&it)) || self.pause.is_restored();
        let definition_hash = migrate.map(|migrate| migrate.definition.hash.clone());
        let options = migrate.map(|migrate| migrate.options.clone()).unwrap_or_default();
        let is_plain = migrate.is_none() && request.steps.is_none() && request.action.as_deref() != Some("resolve");
        if !may_repeat && !may_undo && is_plain {
            return report;
        }
        match self.shard(id).read(FindRepeats::Redrive { request: request.clone(), definition_hash, options }).await {
            Ok(mut found) => {
                let (side_effects, is_readable) = (std::mem::take(&mut found.side_effects), may_read(&found.workflow));
                report = self.report_repeats(id, found, may_read).await;
                report.add_side_effects(id, side_effects, is_readable);
            }
            Err(error) if may_repeat => report.add_unknown(id, &format!("it could not be checked ({})", error.code)),
            // The redrive itself reports its refusal.
            Err(error) if error.code == Code::NotRedrivable => {}
            Err(error) => report.warnings.push(format!("the redrive of {id} could not be checked ({})", error.code)),
        }
        report
    }

    /// The report on the earlier redrives that a migration changes, because they have yet to continue their children.
    /// It names no units, because the caller may lack the right to read those children.
    pub(crate) async fn migration_report(
        self: &Arc<Self>,
        id: &str,
        migrate: &crate::execution::request::Migrate,
    ) -> RecoveryReport {
        let mut report = RecoveryReport::default();
        if migrate.at_next_run
            || self.formats.current() < format::LEDGER
            || !AffectedWork::can_have_children(&migrate.definition)
        {
            return report;
        }
        let read = FindRepeats::Migration { id: id.to_owned(), definition_hash: migrate.definition.hash.clone() };
        match self.shard(id).read(read).await {
            Ok(found) => {
                // Forecasts are left out, because a migration has no `on_repeat` to give consent with.
                let RecoveryReport { warnings, repeats, .. } = self.report_repeats(id, found, &|_| false).await;
                report = RecoveryReport { warnings, repeats, ..report };
            }
            Err(error) => report.warnings.push(format!("the children of {id} could not be checked ({})", error.code)),
        }
        report
    }

    /// Adds the work of other executions of a rerun chain, given oldest first. `rerun` has the units that a new rerun
    /// keeps, and the idempotency keys that its origin has taken over.
    pub(crate) async fn report_others(
        self: &Arc<Self>,
        report: &mut RecoveryReport,
        ids: &[String],
        rerun: Option<(BTreeSet<Key>, BTreeSet<String>)>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) {
        let (except, mut taken_over) = rerun.unzip();
        for id in ids.iter().rev().take(OTHERS_MAX) {
            let keys = taken_over.clone().unwrap_or_default();
            let read = FindRepeats::Other { id: id.clone(), except: except.clone(), taken_over: keys };
            let Ok(mut found) = self.shard(id).read(read).await else {
                report.add_unknown(id, "it could not be checked");
                continue;
            };
            if found.is_running {
                report.add_unknown(id, "it is still running");
            }
            taken_over.iter_mut().for_each(|keys| keys.append(&mut found.inherited));
            let RecoveryReport { warnings, repeats, if_succeeds, .. } = self.report_repeats(id, found, may_read).await;
            report.warnings.extend(warnings);
            report.repeats.extend(repeats);
            report.if_succeeds.extend(if_succeeds);
        }
        if ids.len() > OTHERS_MAX {
            report.add_unknown(&ids[0], "not all of its reruns were checked");
        }
    }

    /// Follows the children of `root`, breadth first.
    pub(crate) async fn report_repeats(
        self: &Arc<Self>,
        id: &str,
        mut root: Repeats,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> RecoveryReport {
        let (mut report, deadline) = (RecoveryReport::default(), Instant::now() + TIMEOUT);
        let (mut pending, mut reads_left) = (VecDeque::from(std::mem::take(&mut root.children)), CHILDREN_MAX);
        let is_readable = may_read(&root.workflow);
        report.add(id, root, is_readable);
        while !pending.is_empty() && reads_left > 0 && report.warnings.len() < LISTED_MAX && Instant::now() < deadline {
            let children: Vec<_> = pending.drain(..pending.len().min(CONCURRENT_READS).min(reads_left)).collect();
            reads_left -= children.len();
            let read = |child: AffectedChild| async move {
                let shard = self.shard(&child.id);
                let found = timeout_at(deadline, shard.read(FindRepeats::Child(child.clone()))).await;
                (child, found)
            };
            for (child, found) in futures::future::join_all(children.into_iter().map(read)).await {
                let id = &child.id;
                if !matches!(&found, Ok(Ok(found)) if found.restart.is_none()) {
                    pending.extend(child.earlier_children());
                }
                match found {
                    Ok(Ok(mut found)) => {
                        pending.extend(std::mem::take(&mut found.children));
                        let is_readable = may_read(&found.workflow);
                        report.add(id, found, is_readable);
                    }
                    Ok(Err(error)) if error.code == Code::NotFound => {
                        report.add_unknown(id, "this child was deleted, or never started")
                    }
                    _ => report.add_unknown(id, "this child could not be checked"),
                }
            }
            pending.truncate(CHILDREN_MAX + 1);
        }
        if !pending.is_empty() {
            report.add_unknown(id, "not all of its children were checked");
        }
        report
    }
}
