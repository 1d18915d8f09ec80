//! The features that met in one order. A feature counts if it occurred, and an order if it reached the bank.

use std::collections::{BTreeMap, BTreeSet};

use orbit_cluster_tests::history::Event;
use workflow::internal::working::is_activation;

use super::execution::{Execution, is_added, text};
use super::has_functions;
use super::ledger::Bank;
use super::shop::Shop;
use crate::Plan;
use crate::faults::Fault;

macro_rules! features {
    ($($name:ident)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum Feature { $($name),* }

        const ALL: &[Feature] = &[$(Feature::$name),*];
    };
}

features! {
    // Starts
    Request SignalWithStart DelayedStart Schedule Backfill Webhook ContinueAsNew
    // Places of work
    TopLevel FanOut Loop RetriedBlock EventHandler Child Compensation
    // Waits
    BackOff TaskLimit QueueLimit SkipLimit CancelRunningLimit Timer Timeout Signal CorrelationKey CompletionToken
    Suspension
    // Operator actions
    Pause Cancel ForcedCancel Redrive Resolve Migrate Rerun Withdraw LimitChange ReusedId Batch RepeatedAction
    // Messages
    LateResult RepeatedMessage MessageBurst
    // The cluster
    NodeFailure NetworkFault ReplicaMove ClockFault FullDisks MixedVersions Restore
    // Only with functions: their code
    Function WholeWorkflow RefundFunction InlineStep ChainedStep TaskCall ChildOfFunction ConcurrentScopes Repeat
    SentSignal LostRace ScopeDeadline CancelledScope EmptyOutput LargestOutput OversizedOutput PagedJournal
    // Their workers and operators
    Replay Parking Restart WorkerCrash StaleHolder StaleUpdate RepeatedUpdate Bug Divergence RetriedActivation
    ResolvedActivation FailedActivation RerunFromAddedStep
}

impl Feature {
    /// The ways to start an order.
    pub(super) const ORIGINS: [Self; 6] =
        [Self::Request, Self::SignalWithStart, Self::DelayedStart, Self::Schedule, Self::Backfill, Self::Webhook];

    /// An order has one origin and at most one limit. A schedule's ids are not reused.
    fn excludes(self, other: Self) -> bool {
        let limits = [Self::TaskLimit, Self::QueueLimit, Self::SkipLimit, Self::CancelRunningLimit];
        let groups = [&Self::ORIGINS[..], &limits, &[Self::Schedule, Self::Backfill, Self::ReusedId]];
        groups.iter().any(|group| group.contains(&self) && group.contains(&other))
    }

    fn of_event(event: &Event) -> Option<Self> {
        Some(match event.kind() {
            "WorkflowCreated" if event.0["schedule_id"].is_string() => Self::Schedule,
            "WorkflowContinuedAsNew" => Self::ContinueAsNew,
            "CompensationStarted" => Self::Compensation,
            "RetryScheduled" => Self::BackOff,
            "TimerStarted" if !event.step().contains(':') => Self::Timer,
            "WorkflowTimeoutReached" => Self::Timeout,
            "SignalReceived" if event.0["signal"] == "approval" => Self::Signal,
            "SignalReceived" if event.0["signal"] == "verdict" => Self::CorrelationKey,
            "StepSuspended" => Self::Suspension,
            "StepAttemptFailed" if event.0["error"]["code"] == "TIMEOUT" => Self::LateResult,
            _ => return None,
        })
    }

    /// Like [`Self::of_event`], but a wait or compensation counts only inside a function.
    fn of_function_event(event: &Event) -> Option<Self> {
        let (step, fields) = (event.step(), &event.0);
        Some(match (event.kind(), text(&fields["error"]["code"])) {
            ("StepAttemptFailed", "BUG") => Self::Bug,
            ("StepAttemptFailed", "FUNCTION_DIVERGED") => Self::Divergence,
            ("WorkflowRedriven", _) if fields["steps"][0].as_str().is_some_and(is_activation) => {
                match event.text("action") {
                    "resolve" => Self::ResolvedActivation,
                    "fail" => Self::FailedActivation,
                    _ => Self::RetriedActivation,
                }
            }
            (kind, _) if kind.starts_with("Workflow") => return Self::of_event(event),
            _ if !is_added(step) => return None,
            ("StepAdded", _) if step.starts_with("main.charge@") => Self::WholeWorkflow,
            ("StepScheduled", _) if step.starts_with("compensate:") => Self::Compensation,
            ("StepScheduled", _) if fields["queue"]["version"] == "1.0.0" => Self::TaskCall,
            ("StepSucceeded", _) if fields["output"]["winner"] == "timer" => Self::LostRace,
            ("StepFailed", "DEADLINE_EXCEEDED") => Self::ScopeDeadline,
            ("StepFailed", "STEP_CANCELLED") => Self::CancelledScope,
            ("StepSucceeded", _) if step.contains(".send@") => Self::SentSignal,
            ("StepSucceeded", _) if step.contains(".approval@") => Self::Signal,
            ("StepSucceeded", _) if step.contains(".verdict@") => Self::CorrelationKey,
            _ => return Self::of_event(event),
        })
    }

    fn of_fault(fault: &Fault) -> Option<Self> {
        Some(match fault {
            Fault::Kill { .. } | Fault::Power { .. } | Fault::Restart { .. } | Fault::SyncFails { .. } => {
                Self::NodeFailure
            }
            Fault::Wipe { .. } | Fault::Leave { .. } => Self::ReplicaMove,
            Fault::Clock { .. } | Fault::Drift { .. } => Self::ClockFault,
            Fault::FullDisks => Self::FullDisks,
            Fault::Upgrade { .. } => Self::MixedVersions,
            Fault::Transfer { .. } | Fault::SlowDisk { .. } => return None,
            _ => Self::NetworkFault,
        })
    }

    fn of_limit(shop: &Shop) -> Option<Self> {
        match shop.limit["when_full"].as_str() {
            Some("queue") => Some(Self::QueueLimit),
            Some("skip") => Some(Self::SkipLimit),
            Some(_) => Some(Self::CancelRunningLimit),
            None => shop.limit.get("task").map(|_| Self::TaskLimit),
        }
    }
}

fn pairs(features: &BTreeSet<Feature>) -> impl Iterator<Item = String> {
    features.iter().flat_map(|one| {
        let others = features.iter().filter(move |other| one < *other && !one.excludes(**other));
        others.map(move |other| format!("{one:?} + {other:?}"))
    })
}

/// The names of all pairs that can meet in an order.
#[must_use]
pub fn possible_pairs(plan: &Plan) -> Vec<String> {
    pairs(&ALL.iter().copied().filter(|it| *it < Feature::Function || has_functions(plan)).collect()).collect()
}

/// The pairs that a long batch must cover. With functions, these are the pairs of a function and each other feature.
#[must_use]
pub fn required_pairs(plan: &Plan) -> Vec<String> {
    let is_required = |pair: &String| !has_functions(plan) || pair.split(" + ").any(|name| name == "Function");
    possible_pairs(plan).into_iter().filter(is_required).collect()
}

/// The faults and the restore between two times. The fault phase began at `began_ms`.
fn cluster_features([first_ms, last_ms]: [u64; 2], plan: &Plan, began_ms: u64) -> Vec<Feature> {
    let overlaps =
        |from_ms: u64, to_ms: u64| first_ms <= began_ms + to_ms.min(plan.trouble_ms) && began_ms + from_ms <= last_ms;
    let faults = plan.faults.iter().filter(|fault| overlaps(fault.at_ms, fault.at_ms + fault.for_ms));
    let restore = (plan.backups.is_some() && overlaps(plan.trouble_ms, plan.trouble_ms)).then_some(Feature::Restore);
    faults.filter_map(|fault| Feature::of_fault(&fault.what)).chain(restore).collect()
}

/// The faults and the restore while a function of this execution was open.
fn interruptions(execution: &Execution, plan: &Plan, began_ms: u64) -> Vec<Feature> {
    let times = |events: &[Event]| [events.first(), events.last()].map(|event| event.map_or(0, Event::at_ms));
    execution.function_lifetimes().into_iter().flat_map(|it| cluster_features(times(it), plan, began_ms)).collect()
}

/// Counts the orders in which each pair met.
pub(crate) fn covered_pairs(bank: &Bank, shops: &[Shop], plan: &Plan, began_ms: u64) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    let of_event = if has_functions(plan) { Feature::of_function_event } else { Feature::of_event };
    for shop in shops {
        for order in shop.evidence.executions.values().map(Execution::order).collect::<BTreeSet<_>>() {
            let charges = bank.entries.values().flat_map(|entry| &entry.charges).filter(|call| call.order == order);
            let payments = charges.filter_map(|call| shop.document.payment(&call.path));
            let mut features: BTreeSet<_> = payments.flat_map(|payment| payment.features.clone()).collect();
            if features.is_empty() {
                continue;
            }
            features.extend(has_functions(plan).then_some(Feature::Function));
            features.extend(Feature::of_limit(shop));
            features.extend(shop.features.get(order).into_iter().flatten());
            features.extend(bank.features.iter().filter(|(of, _)| of == order).map(|(_, feature)| feature));
            for execution in shop.evidence.executions.values().filter(|it| it.order() == order) {
                features.extend(execution.runs.iter().flat_map(|run| &run.events).filter_map(of_event));
                if has_functions(plan) {
                    features.extend(interruptions(execution, plan, began_ms));
                } else {
                    let lifetime = [execution.created_at_ms(), execution.number("finished_at_ms")];
                    features.extend(cluster_features(lifetime, plan, began_ms));
                }
            }
            if features.contains(&Feature::Backfill) {
                features.remove(&Feature::Schedule);
            }
            pairs(&features).for_each(|pair| *counts.entry(pair).or_default() += 1);
        }
    }
    counts
}
