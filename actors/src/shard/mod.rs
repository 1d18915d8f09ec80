//! The shard actor: follows the leadership of its group and, while leader, routes each input to its execution.
//!
//! The shard actor spawns execution actors on demand as its children, evicts idle ones, and stops them all when
//! leadership ends. A crash of one execution actor affects neither the shard nor the other executions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orbit_raft::{Leadership, Term};
use ractor::{Actor, ActorProcessingErr, ActorRef, SupervisionEvent};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::context::{Context, Reason};
use crate::dispatch::Refill;
use crate::error::{Code, Error};
use crate::execution::{Envelope, Eviction, ExecutionActor, ExecutionArgs, InputQueue, ShardMsg};
use crate::failure::not_leader;
use crate::task::spawn_boxed;
use residents::Residents;

mod containment;
mod correlation;
mod handle;
mod read_only;
mod recovery;
mod replica;
mod residents;
pub(crate) mod supervisor;
mod timer_loop;

pub(crate) use replica::Shard;

/// Interval between checks for idle executions.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Executions with only queued tasks stay in memory while the shard holds at most its limit divided by this.
const CROWDED_DIVISOR: usize = 16;
/// Time that a new leader waits for missing definitions.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(300);
/// A new leader records decisions in the crash journal for this long after its election. In that period it retries the
/// inputs that may have crashed the previous leader.
const JOURNAL_TIME: Duration = Duration::from_secs(60);
/// Queued inputs per execution, beyond which new work is rejected.
const WAITING_MAX: u64 = 1_000;

#[derive(Debug)]
pub(crate) struct ShardActor;

#[derive(Debug)]
pub(crate) struct ShardArgs {
    pub(crate) context: Arc<Context>,
    /// True while this node leads the shard.
    pub(crate) leads: watch::Sender<bool>,
    pub(crate) resident_max: usize,
    pub(crate) resident_bytes_max: Arc<AtomicUsize>,
}

#[derive(Debug)]
pub(crate) struct ShardState {
    context: Arc<Context>,
    leads: watch::Sender<bool>,
    leading: Option<LeaderState>,
    resident_max: usize,
    resident_bytes_max: Arc<AtomicUsize>,
    watcher: JoinHandle<()>,
}

#[derive(Debug)]
struct LeaderState {
    term: Term,
    since: Instant,
    residents: Residents,
    /// The timer loop. It is absent while the cluster is paused.
    timers: Option<JoinHandle<()>>,
}

impl Drop for LeaderState {
    fn drop(&mut self) {
        self.timers.iter().for_each(JoinHandle::abort);
    }
}

impl Drop for ShardState {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

impl Actor for ShardActor {
    type Msg = ShardMsg;
    type State = ShardState;
    type Arguments = ShardArgs;

    async fn pre_start(&self, myself: ActorRef<ShardMsg>, args: ShardArgs) -> Result<ShardState, ActorProcessingErr> {
        let ShardArgs { context, leads, resident_max: alive_max, resident_bytes_max: alive_bytes_max } = args;
        let (mut leadership, prepared) = (context.group.leadership(), Arc::clone(&context));
        let shard = myself.clone();
        let watcher = spawn_boxed(async move {
            loop {
                let now = *leadership.borrow_and_update();
                if matches!(now, Leadership::Leader { .. }) {
                    prepare(&prepared).await;
                }
                if shard.cast(ShardMsg::Leadership(now)).is_err() || leadership.changed().await.is_err() {
                    return;
                }
            }
        });
        myself.send_interval(SWEEP_INTERVAL, || ShardMsg::Sweep);
        Ok(ShardState {
            context,
            leads,
            leading: None,
            resident_max: alive_max,
            resident_bytes_max: alive_bytes_max,
            watcher,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<ShardMsg>,
        msg: ShardMsg,
        state: &mut ShardState,
    ) -> Result<(), ActorProcessingErr> {
        match msg {
            ShardMsg::Deliver { id, envelope } => state.deliver(&myself, id, envelope).await?,
            ShardMsg::Leadership(Leadership::Leader { term }) => state.lead(&myself, term),
            ShardMsg::Leadership(_) => state.resign(),
            ShardMsg::Idle { actor, handled, bytes, cached_bytes, eviction } => {
                // Let one run stay whatever it has read, or a large fan-out would parse its input for each result.
                let cached_bytes = cached_bytes.min(state.resident_bytes_max.load(Ordering::Relaxed) / 2);
                state.mark_idle(actor, handled, bytes + cached_bytes, eviction);
            }
            ShardMsg::Refill(request) => state.refill(&request),
            ShardMsg::Sweep => {
                state.sweep();
                state.end_pause(&myself);
                state.watch_decisions(&myself).await?;
            }
        }
        state.context.set_resident(state.leading.as_ref().map_or(0, |leading| leading.residents.len()));
        Ok(())
    }

    async fn post_stop(&self, _: ActorRef<ShardMsg>, state: &mut ShardState) -> Result<(), ActorProcessingErr> {
        state.resign();
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<ShardMsg>,
        event: SupervisionEvent,
        state: &mut ShardState,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(actor, error) = event {
            state.failed(&actor.get_id(), &error.to_string());
        }
        Ok(())
    }
}

/// Fetches the definitions and the in-flight tasks of remote sessions before a new leader makes any decision.
/// Unresponsive nodes delay this only briefly.
async fn prepare(context: &Context) {
    // Make the dispatcher resign the shard first. It may still hold the state of an earlier term, and would then treat
    // the tasks that later leaders dispatched as ended.
    context.dispatcher.resign(context.shard);
    let current = tokio::time::timeout(CATCH_UP_TIMEOUT, context.definitions.catch_up());
    let (current, ()) = tokio::join!(current, context.remote_sessions.refresh(context.shard));
    if !matches!(current, Ok(Ok(()))) {
        tracing::debug!(shard = context.shard, "this node may not have all definitions yet");
    }
}

impl ShardState {
    async fn deliver(
        &mut self,
        myself: &ActorRef<ShardMsg>,
        id: Arc<str>,
        envelope: Envelope,
    ) -> Result<(), ActorProcessingErr> {
        let Some(leading) = self.leading.as_mut() else {
            envelope.reject(not_leader());
            return Ok(());
        };
        let (id, envelope) = match self.context.is_read_only() {
            true => match read_only::apply_policy(&self.context, myself, id, envelope) {
                Some(taken) => taken,
                None => return Ok(()),
            },
            false => (id, envelope),
        };
        let Some(envelope) = containment::admit(&self.context, &id, envelope) else { return Ok(()) };
        if envelope.input.may_be_shed() && leading.residents.waiting(&id) >= WAITING_MAX {
            envelope
                .reject(Error::new(Code::Overloaded, "too many requests are queued for this execution; retry later"));
            return Ok(());
        }
        if !leading.residents.contains(&id) {
            let queue = Arc::new(InputQueue::default());
            let args = ExecutionArgs {
                context: Arc::clone(&self.context),
                shard: myself.clone(),
                term: leading.term,
                id: Arc::clone(&id),
                queue: Arc::clone(&queue),
                journal_until: leading.since + JOURNAL_TIME,
            };
            let (actor, _) = Actor::spawn_linked(None, ExecutionActor, args, myself.get_cell()).await?;
            leading.residents.insert(Arc::clone(&id), actor, queue);
        }
        leading.residents.send(&id, envelope);
        Ok(())
    }

    fn lead(&mut self, myself: &ActorRef<ShardMsg>, term: Term) {
        if self.leading.as_ref().is_some_and(|leading| leading.term == term) {
            return;
        }
        self.resign();
        let timers = self.context.pause.is_running().then(|| self.start_timers(myself));
        let is_paused = timers.is_none();
        self.leading = Some(LeaderState { term, since: Instant::now(), residents: Residents::default(), timers });
        tracing::info!(shard = self.context.shard, %term, "this node leads the shard");
        self.context.telemetry.metrics.count_leader_changes(self.context.shard, 1);
        // Requests may have recorded failures while this node did not lead.
        self.context.stalls.clear();
        containment::restore_culprits(&self.context);
        self.recover(myself, is_paused);
        self.leads.send_replace(true);
    }

    fn start_timers(&self, myself: &ActorRef<ShardMsg>) -> JoinHandle<()> {
        spawn_boxed(timer_loop::run(Arc::clone(&self.context), myself.clone()))
    }

    /// Recovers the previous leader's pending work. In a paused cluster, tasks and timers are recovered later, by
    /// [`Self::end_pause`].
    fn recover(&self, myself: &ActorRef<ShardMsg>, is_paused: bool) {
        recovery::detect_claims(&self.context);
        let tasks = if is_paused { Ok(()) } else { recovery::recover_tasks_and_timers(&self.context, myself) };
        if let Err(error) = tasks.and_then(|()| recovery::recover_executions(&self.context, myself)) {
            tracing::error!(shard = self.context.shard, %error, "the new leader failed to recover pending work");
        }
    }

    /// Starts the tasks and timers of a leader that was elected while the cluster was paused. Does nothing until the
    /// pause has ended.
    fn end_pause(&mut self, myself: &ActorRef<ShardMsg>) {
        if self.leading.as_ref().is_none_or(|leading| leading.timers.is_some()) || !self.context.pause.is_running() {
            return;
        }
        if let Err(error) = recovery::recover_tasks_and_timers(&self.context, myself) {
            tracing::error!(shard = self.context.shard, %error, "failed to recover pending work after the pause");
        }
        let timers = self.start_timers(myself);
        self.leading.iter_mut().zip([timers]).for_each(|(leading, timers)| leading.timers = Some(timers));
    }

    fn resign(&mut self) {
        self.leads.send_replace(false);
        let Some(mut leading) = self.leading.take() else { return };
        leading.residents.resign();
        self.context.dispatcher.resign(self.context.shard);
        self.context.heartbeats.clear();
        self.context.lost_tasks.clear();
        self.context.set_aside.clear();
        self.context.stalls.clear();
        // Reset the number of active executions: the next leader counts them, and a sum over all nodes must not count
        // any twice.
        self.context.set_active(0);
        self.context.waiters.wake_all();
        self.context.changes.wake_all();
        tracing::info!(shard = self.context.shard, "this node no longer leads the shard");
    }

    fn refill(&self, Refill { queue, lane, size }: &Refill) {
        if self.leading.is_none() {
            return;
        }
        if let Err(error) = recovery::refill(&self.context, queue, &[*lane].into(), *size) {
            tracing::error!(shard = self.context.shard, %error, "a queue cannot be read");
        }
    }

    fn mark_idle(&mut self, actor: ractor::ActorId, handled: u64, bytes: usize, eviction: Eviction) {
        if let Some(leading) = self.leading.as_mut() {
            let is_crowded = leading.residents.len() > self.resident_max / CROWDED_DIVISOR;
            let eviction = if eviction == Eviction::IfCrowded && is_crowded { Eviction::Now } else { eviction };
            leading.residents.mark_idle(actor, handled, bytes, eviction);
            leading.residents.shrink(self.resident_max, self.resident_bytes_max.load(Ordering::Relaxed));
        }
    }

    fn sweep(&mut self) {
        if let Some(leading) = self.leading.as_mut() {
            leading.residents.sweep();
        }
    }

    fn failed(&mut self, actor: &ractor::ActorId, error: &str) {
        let Some(leading) = self.leading.as_mut() else { return };
        let Some(id) = leading.residents.remove_failed(actor) else { return };
        tracing::error!(execution = %id, error, "INTERNAL: an execution crashed and was stopped");
        self.context.set_aside.insert(id, Reason::Panicked(error.to_owned()));
    }
}
