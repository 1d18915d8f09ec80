//! The reason why a unit is unresolved. Each description can follow "step x is".

use std::collections::BTreeMap;

use orbit_wire::api as pb;
use workflow::definition::Kind;
use workflow::event::{Queue, Seq};
use workflow::internal::working::{awaited_signal, awaits, is_activation, is_inline, is_keyed_step};
use workflow::key;
use workflow::state::{Status, Unit, Work};

use super::{Inspector, limit, text};
use crate::error::Result;

/// Maximum buffered signals that a wait lists.
const UNMATCHED_MAX: usize = 10;

/// The kinds of waits, most relevant to an operator first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Suspended,
    NoWorker,
    Retry,
    Child,
    Limit,
    Running,
    Queued,
    Delivery,
    Deferred,
    Signal,
    Timer,
    /// A worker holds the code of a function, which usually waits for one of its steps.
    Activation,
    Paused,
}

impl Reason {
    fn as_str(self) -> &'static str {
        match self {
            Self::Suspended => "suspended",
            Self::NoWorker => "no_worker",
            Self::Retry => "retry",
            Self::Child => "child",
            Self::Limit => "limit",
            Self::Running | Self::Activation => "running",
            Self::Queued => "queued",
            Self::Delivery => "delivery",
            Self::Deferred => "deferred",
            Self::Signal => "signal",
            Self::Timer => "timer",
            Self::Paused => "paused",
        }
    }

    fn described(self, description: &str, until_ms: Option<u64>) -> pb::Wait {
        pb::Wait { reason: self.as_str().into(), message: text::sentence(description), until_ms, ..pb::Wait::default() }
    }
}

/// The name of the timer that would delay the next iteration, if the unit is an open `repeat`.
pub(super) fn iteration_timer(key: &str, unit: &Unit) -> Option<String> {
    unit.iteration.filter(|_| unit.status == Status::Open).map(|finished| format!("{key}#{}", finished + 1))
}

impl Inspector<'_> {
    /// The kind of wait, as far as the unit's own rows show it.
    pub(super) fn reason(&self, key: &str, unit: &Unit) -> Option<Reason> {
        if self.is_over() || unit.is_resolved() || self.run.is_closing(key, unit) {
            return None;
        }
        Some(match (unit.status, &unit.work) {
            (Status::Suspended, _) => Reason::Suspended,
            (Status::Dispatched, _) if is_activation(key) => Reason::Activation,
            (Status::Dispatched, _) if matches!(self.run.is_deferred(unit), Ok(true)) => Reason::Deferred,
            (Status::Dispatched, _) => Reason::Running,
            (Status::RetryWait, _) => Reason::Retry,
            (Status::Waiting, _) => Reason::Timer,
            (Status::Open, _) => return awaits(&self.definition, key, unit).then_some(Reason::Signal),
            (Status::Scheduled, Some(Work::Child(_))) => Reason::Child,
            (Status::Scheduled, Some(Work::Signal(_))) if !self.cluster.is_paused => Reason::Delivery,
            _ if self.is_paused() => Reason::Paused,
            // Treat an unreadable claim as a wait for a limit, so that `wait` reports the read error.
            (Status::Scheduled, Some(Work::Task(_))) if !matches!(self.run.waiting_claim(key), Ok(None)) => {
                Reason::Limit
            }
            (Status::Scheduled | Status::Uncertain, _) if is_inline(unit) => Reason::Queued,
            (Status::Scheduled | Status::Uncertain, Some(Work::Task(queue))) => self.queue_reason(queue),
            _ => return None,
        })
    }

    fn queue_reason(&self, queue: &Queue) -> Reason {
        // A task without a version is built in. Every node runs those tasks, so they never lack a worker.
        if queue.version.is_none() {
            return Reason::Queued;
        }
        self.depends_on_workers.set(true);
        let is_served = self.cluster.workers.as_ref().is_none_or(|served| served.queues.contains(queue));
        if is_served { Reason::Queued } else { Reason::NoWorker }
    }

    fn is_paused(&self) -> bool {
        self.run.head().paused || self.cluster.is_paused
    }

    pub(super) fn wait(&self, key: &str, unit: &Unit) -> Result<Option<pb::Wait>> {
        if let Some(timer) = iteration_timer(key, unit) {
            let describe = |when: &str| format!("due to start its next iteration {when}");
            return Ok(self.run.timer(&timer)?.map(|due_ms| self.timed(Reason::Timer, Some(due_ms), describe)));
        }
        let Some(reason) = self.reason(key, unit) else { return Ok(None) };
        let error = text::with_error(unit.error.as_ref());
        let deadline = self.run.timer(&format!("{}{key}", key::DEADLINE))?;
        let until = |timeout: Option<u64>| earliest(timeout.map(|ms| unit.at_ms.saturating_add(ms)), deadline);
        Ok(Some(match (reason, &unit.work) {
            (Reason::Suspended, _) => {
                reason.described(&format!("suspended until an operator acts, because it failed{error}"), deadline)
            }
            (Reason::Retry, _) => self.timed(reason, self.run.timer(key)?, |when| {
                format!("retrying {when}, because attempt {} failed{error}", unit.attempt)
            }),
            (Reason::Timer, _) => self.timed(reason, self.run.timer(key)?, |when| format!("sleeping and wakes {when}")),
            (Reason::Signal, _) => self.signal_wait(key, unit, earliest(self.run.timer(key)?, deadline))?,
            (Reason::Running | Reason::Activation, _) => {
                let (worker, age) = (self.worker(unit)?.unwrap_or_default(), self.since(unit.at_ms));
                let what = if unit.attempt > 1 { format!("attempt {}", unit.attempt) } else { "it".to_owned() };
                let description = format!("running on the worker {worker}, which took {what} {age} ago");
                reason.described(&description, until(unit.timeout_ms))
            }
            (Reason::Deferred, _) => {
                let (worker, age) = (self.worker(unit)?.unwrap_or_default(), self.since(unit.at_ms));
                let description =
                    format!("waiting for a callback, because the worker {worker} took it {age} ago and deferred it");
                reason.described(&description, until(unit.timeout_ms))
            }
            (Reason::Limit, _) => {
                let limit = self.run.waiting_claim(key)?.as_ref().and_then(limit::awaited);
                let description = limit.as_ref().map(limit::describe).unwrap_or_default();
                pb::Wait { limit, ..reason.described(&description, until(unit.queue_timeout_ms)) }
            }
            (Reason::Paused, _) | (_, None) => self.paused(),
            (_, Some(Work::Task(queue))) => {
                reason.described(&self.queued(reason, queue, unit), until(unit.queue_timeout_ms))
            }
            (_, Some(Work::Child(child))) => {
                reason.described(&format!("waiting for the child execution {}", child.id), deadline)
            }
            (_, Some(Work::Signal(target))) => {
                let (name, receiver) = (text::shorten(&target.name), text::shorten(&target.execution));
                reason.described(&format!("sending the signal {name} to the execution {receiver}"), deadline)
            }
        }))
    }

    fn paused(&self) -> pb::Wait {
        let what = if self.cluster.is_paused { "restored cluster" } else { "execution" };
        Reason::Paused.described(&format!("on hold until the {what} is resumed"), None)
    }

    /// A wait for a timer. Once the timer is due, only a pause can hold the unit back.
    fn timed(&self, reason: Reason, due_ms: Option<u64>, describe: impl Fn(&str) -> String) -> pb::Wait {
        if self.is_paused() && due_ms.is_none_or(|due_ms| due_ms <= self.cluster.now_ms) {
            return self.paused();
        }
        reason.described(&describe(&self.when(due_ms.unwrap_or_default())), due_ms)
    }

    fn queued(&self, reason: Reason, queue: &Queue, unit: &Unit) -> String {
        if is_inline(unit) {
            return "waiting for the worker that runs its function".to_owned();
        }
        let version = queue.version.as_ref().map(|version| format!(" {version}")).unwrap_or_default();
        let runtime = queue.language.as_ref().map(|name| format!(" with the runtime {name}")).unwrap_or_default();
        let task = format!("the task {}{version}", queue.task);
        if reason == Reason::Queued {
            let age = self.since(unit.queued_at_ms);
            return format!("waiting for a free worker{runtime} to take {task}, which was queued {age} ago");
        }
        let is_partial = self.cluster.workers.as_ref().is_some_and(|served| served.is_partial);
        let caveat = if is_partial { " on the nodes that responded" } else { "" };
        format!("waiting for a worker{runtime}, but none is connected for {task}{caveat}")
    }

    fn signal_wait(&self, key: &str, unit: &Unit, until_ms: Option<u64>) -> Result<pb::Wait> {
        let signals = match self.definition.step_named(key::last_segment(key).id).map(|step| &step.kind) {
            Some(Kind::Await(wait)) => wait.signals.clone(),
            _ => Vec::from_iter(awaited_signal(unit).map(str::to_owned)),
        };
        let (buffered, mut unmatched, mut unmatched_count) = (self.buffered_signals()?, Vec::new(), 0);
        for (name, seqs) in signals.iter().filter_map(|name| buffered.get_key_value(name)) {
            unmatched_count += seqs.len() as u64;
            let oldest = seqs.iter().take(UNMATCHED_MAX);
            unmatched.extend(oldest.map(|&seq| pb::BufferedSignal { signal: name.clone(), seq }));
        }
        let correlation_key = self.run.correlation_key(key)?;
        let is_satisfied = correlation_key.is_none() && is_keyed_step(&self.definition, key);
        // A paused run has not tested its new signals, so they may still match.
        if self.run.head().paused && (unmatched_count > 0 || is_satisfied) {
            return Ok(pb::Wait { signals, ..self.paused() });
        }
        unmatched.sort_by_key(|signal| signal.seq);
        unmatched.truncate(UNMATCHED_MAX);
        let mut description = format!("waiting for the signal {}", text::shorten(&signals.join(" or ")));
        description.extend(correlation_key.as_ref().map(|key| format!(" with the key {:?}", text::shorten(key))));
        description.extend(until_ms.map(|due_ms| format!(" (times out {})", self.when(due_ms))));
        if unmatched_count > 0 {
            let signals = text::counted(unmatched_count, "such signal");
            description.push_str(&format!("; {signals} arrived but did not match its condition"));
        }
        Ok(pb::Wait {
            signals,
            unmatched,
            unmatched_count,
            key: correlation_key,
            ..Reason::Signal.described(&description, until_ms)
        })
    }

    fn buffered_signals(&self) -> Result<&BTreeMap<String, Vec<Seq>>> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        if self.signals.get().is_none() && self.run.head().unconsumed_signals > 0 {
            self.run.visit_signals(|seq, name| by_name.entry(name).or_default().push(seq))?;
        }
        Ok(self.signals.get_or_init(|| by_name))
    }

    /// `in 5 minutes`, or `now`.
    pub(super) fn when(&self, due_ms: u64) -> String {
        match due_ms.saturating_sub(self.cluster.now_ms) {
            0 => "now".to_owned(),
            left_ms => format!("in {}", text::duration(left_ms)),
        }
    }

    fn since(&self, at_ms: u64) -> String {
        text::duration(self.cluster.now_ms.saturating_sub(at_ms))
    }
}

fn earliest(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    one.into_iter().chain(other).min()
}
