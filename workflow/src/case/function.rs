//! Runs the activations of a case in its function workers. The code takes no simulated time.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::function_worker::{CodeResult, Coroutine, FunctionWorker};
use super::report::Difference;
use super::simulated_run::{Cause, Offer, RunIndex};
use super::world::{Action, World};
use crate::collect::CollectTree;
use crate::command::release::ReleaseNext;
use crate::command::update_function::UpdateFunction;
use crate::command::{DispatchTask, Fail, Token};
use crate::definition::function::ACTIVATION_SUFFIX;
use crate::event::{Queue, Seq};
use crate::function::is_activation;
use crate::key::{self, Key};
use crate::state::{Unit, Work};
use crate::suggestion::nearest;

/// An activation that a function worker holds.
#[derive(Debug)]
pub(super) struct Activation {
    token: Token,
    queue: Queue,
    worker: Arc<dyn FunctionWorker>,
    coroutine: Option<Coroutine>,
    cursor: Seq,
    /// True if an action to run the code is queued.
    is_due: bool,
}

impl World<'_> {
    /// The queue of an activation whose code must run, because the case has workers and does not mock it.
    pub(super) fn code_queue<'u>(&self, key: &str, unit: &'u Unit) -> Option<&'u Queue> {
        let Some(Work::Task(queue)) = &unit.work else { return None };
        (!self.case.workers.is_empty() && is_activation(key) && !self.case.mocks.contains_key(&queue.task))
            .then_some(queue)
    }

    pub(super) fn activate(&mut self, at: RunIndex, offer: Offer, queue: Queue) {
        if self.runs[at.0].is_paused() {
            self.runs[at.0].armed.remove(&Cause::Offer(offer));
            return;
        }
        let (name, version) = (queue.task.trim_end_matches(ACTIVATION_SUFFIX), queue.version.as_deref().unwrap_or(""));
        let Some(worker) = self.case.workers.iter().find(|worker| worker.serves(name, version)).cloned() else {
            let expected = format!("a --worker that serves {name} {version}, or a mock of `{}`", queue.task);
            return self.stop(Difference::new(format!("the function {name}"), expected, "no such worker or mock"));
        };
        let dispatch = DispatchTask { unit: &offer.key, worker_id: "worker", worker_session: "session", nonce: [0; 8] };
        let Ok(token) = self.send_to_run(at, dispatch) else { return };
        let activation = Activation { token, queue, worker, coroutine: None, cursor: 0, is_due: false };
        self.runs[at.0].activations.insert(offer.key.clone(), activation);
        self.run_code(at, &offer.key);
    }

    /// Drops the activations that have ended, and queues those that have new results.
    pub(super) fn wake_activations(&mut self, at: RunIndex) {
        let simulated = &mut self.runs[at.0];
        let (run, mut woken) = (&simulated.run, Vec::new());
        simulated.activations.retain(|_, activation| run.activation_of(&activation.token).is_some());
        for (key, activation) in simulated.activations.iter_mut().filter(|_| !run.state().head.paused) {
            let function = key::parent(key);
            let has_news = activation.cursor != run.state().newest_cursor(function)
                || run.state().tables.held_steps(function).next().is_some();
            if !activation.is_due && has_news {
                activation.is_due = true;
                woken.push(key.clone());
            }
        }
        for key in woken {
            self.at(self.now_ms, Action::RunCode { at, key });
        }
    }

    pub(super) fn run_code(&mut self, at: RunIndex, key: &Key) {
        let (simulated, function) = (&mut self.runs[at.0], key::parent(key));
        let (run, Some(activation)) = (&simulated.run, simulated.activations.get_mut(key)) else { return };
        activation.is_due = false;
        if run.state().head.paused {
            return;
        }
        if activation.coroutine.is_some() && activation.cursor == run.state().newest_cursor(function) {
            let token = activation.token.clone();
            drop(self.send_to_run(at, ReleaseNext { token: &token }));
            return self.effects(at);
        }
        let cursor = std::mem::replace(&mut activation.cursor, run.state().newest_cursor(function));
        let response = match &mut activation.coroutine {
            Some(coroutine) if !self.replays_code => coroutine.resume(run, function, cursor),
            slot => slot.insert(Coroutine::new(Arc::clone(&activation.worker))).start(run, key, &activation.queue),
        };
        let token = activation.token.clone();
        match response {
            Ok(result) => self.apply_code_result(at, &token, result),
            Err(error) => self.stop(Difference::new(format!("the code of {function}"), "a response", error)),
        }
    }

    fn apply_code_result(&mut self, at: RunIndex, token: &Token, result: CodeResult) {
        // A rejection only means that an earlier entry has ended the activation.
        match result {
            Ok(entries) => {
                for (index, own) in entries.iter().enumerate() {
                    let later = entries[index + 1..].iter();
                    let earlier = self.runs[at.0].run.ready_before(&own.0, later, |(entry, _)| Some(entry));
                    for (entry, details) in earlier.into_iter().chain([own]).cloned() {
                        drop(self.send_to_run(at, UpdateFunction { token, entry, details }));
                    }
                }
            }
            Err(error) => drop(self.send_to_run(at, Fail { token, error, unknown: false })),
        }
        self.effects(at);
    }

    /// Notes about inline steps that the case may have misspelled. No document lists their names.
    pub(super) fn inline_name_notes(&self) -> impl Iterator<Item = String> {
        let is_inline = |task: &str| {
            let function = task.rsplit_once('.').map_or("", |(function, _)| function);
            self.definitions.iter().any(|it| it.extras.functions.contains_key(function) && !it.tasks.contains_key(task))
        };
        let named: BTreeSet<_> = self.case.mocks.keys().chain(self.case.expect.calls.keys()).collect_tree();
        named.into_iter().filter(move |task| is_inline(task) && !self.calls.contains_key(*task)).filter_map(|task| {
            match nearest(task, self.calls.keys().map(String::as_str)) {
                Some(meant) => Some(format!("no step {task} ran; did you mean {meant}?")),
                None => self.case.mocks.contains_key(task).then(|| format!("the mock of {task} was not used")),
            }
        })
    }
}
