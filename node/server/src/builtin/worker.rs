//! The in-process worker `orbit`, which runs built-in tasks (language rule L12). It behaves like a streaming worker,
//! but calls the engine directly.
//!
//! The worker's session id is the node's incarnation id, so the session survives a restart. A new process reports that
//! it holds no tasks. The tasks of the previous process are therefore redelivered at once, with the same attempt number
//! and idempotency key (language rule L5).
//!
//! - The worker offers [`SLOTS`] slots, and offers each again when its task ends.
//! - Heartbeats list a task's token until its result is acknowledged. When a task is cancelled, the worker closes its
//!   HTTP connection and stops listing its token, which tells the engine that the task has stopped.

use std::collections::HashMap;
use std::time::Duration;

use orbit_actors::api::{Complete, Delivery, Task};
use orbit_actors::engine::{Connection, EngineCore};
use orbit_actors::error::{Code, Error};
use orbit_actors::internal::spawn_boxed;
use tokio::task::{AbortHandle, Id, JoinHandle, JoinSet};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;
use workflow::value::Payload;

use super::failure::Failure;
use super::{Adapter, Settings};

/// Maximum number of concurrent requests. Each may hold three payloads in memory: its input, the response and the
/// output. The dispatcher gives one host at most two thirds of them.
const SLOTS: u32 = 192;
/// Time that running requests get to finish at shutdown.
const FINISH_TIME_MAX: Duration = Duration::from_secs(5);
/// Initial backoff between attempts to report a result.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Handle of the running worker.
#[derive(Debug)]
pub(crate) struct Worker {
    stop: CancellationToken,
    carrying: JoinHandle<()>,
}

impl Worker {
    /// Registers with the engine and starts the worker. Call this before accepting external workers, so that none of
    /// them can take its name.
    ///
    /// # Errors
    ///
    /// Fails if the engine is shutting down.
    pub(crate) fn start(engine: EngineCore, incarnation: Uuid, settings: Settings) -> Result<Self, Error> {
        let connection = engine.connect_built_in(incarnation, &[])?;
        let (stop, adapter) = (CancellationToken::new(), Adapter::new(settings));
        let carrying = WorkerLoop { engine, incarnation, adapter, held: HashMap::new(), tasks: JoinSet::new() };
        let carrying = spawn_boxed(carrying.run(connection, stop.clone()));
        Ok(Self { stop, carrying })
    }

    /// Stops taking tasks and waits briefly for the running ones. Tasks that do not finish in time are redelivered.
    pub(crate) async fn stop(self) {
        self.stop.cancel();
        // Ignore a join error: it means that the loop panicked, so the worker has stopped anyway.
        let _ = self.carrying.await;
    }
}

struct WorkerLoop {
    engine: EngineCore,
    incarnation: Uuid,
    adapter: Adapter,
    /// Running tasks by token.
    held: HashMap<String, AbortHandle>,
    tasks: JoinSet<()>,
}

impl WorkerLoop {
    async fn run(mut self, mut connection: Connection, stop: CancellationToken) {
        connection.offer_slots(SLOTS);
        let mut beat = self.beat(&connection);
        let mut taking = true;
        loop {
            tokio::select! {
                delivery = connection.deliveries.recv() => match delivery {
                    Some(Delivery::Task(task)) => self.take(&connection, *task),
                    Some(Delivery::Cancel(token)) => self.cancel(&connection, &[token]),
                    Some(Delivery::Drain) => taking = false,
                    // The channel closes when the session expires, for example because the machine slept. Reconnect.
                    None => match self.reconnect() {
                        Some(again) => {
                            connection = again;
                            beat = self.beat(&connection);
                        }
                        None => return,
                    },
                },
                Some(ended) = self.tasks.join_next_with_id() => {
                    self.ended(ended.map_or_else(|error| error.id(), |(id, ())| id));
                    if taking {
                        connection.offer_slots(1);
                    }
                }
                _ = beat.tick() => self.heartbeat(&connection),
                () = stop.cancelled() => break,
            }
        }
        self.finish(connection).await;
    }

    /// Waits up to `FINISH_TIME_MAX` for the running tasks, then aborts the rest.
    async fn finish(mut self, connection: Connection) {
        let until = Instant::now() + FINISH_TIME_MAX;
        while let Ok(Some(_)) = tokio::time::timeout_at(until, self.tasks.join_next()).await {}
        self.tasks.shutdown().await;
        connection.unregister();
    }

    fn beat(&self, connection: &Connection) -> tokio::time::Interval {
        let mut beat = tokio::time::interval(Duration::from_millis(connection.session.heartbeat_interval_ms.max(10)));
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        beat
    }

    fn reconnect(&self) -> Option<Connection> {
        let tokens: Vec<_> = self.held.keys().cloned().collect();
        let connection = self.engine.connect_built_in(self.incarnation, &tokens).ok()?;
        let busy = u32::try_from(self.tasks.len()).unwrap_or(SLOTS);
        connection.offer_slots(SLOTS.saturating_sub(busy));
        Some(connection)
    }

    fn take(&mut self, connection: &Connection, task: Task) {
        let token = task.token.clone();
        connection.received(std::slice::from_ref(&token));
        let (engine, adapter) = (self.engine.clone(), self.adapter.clone());
        let handle = self.tasks.spawn(execute(engine, adapter, task));
        self.held.insert(token, handle);
    }

    fn ended(&mut self, id: Id) {
        self.held.retain(|_, handle| handle.id() != id);
    }

    /// Aborts the cancelled tasks, and sends a heartbeat so that the engine learns that they have stopped.
    fn cancel(&mut self, connection: &Connection, tokens: &[String]) {
        let mut dropped = false;
        for handle in tokens.iter().filter_map(|token| self.held.remove(token)) {
            handle.abort();
            dropped = true;
        }
        if dropped {
            self.heartbeat(connection);
        }
    }

    fn heartbeat(&mut self, connection: &Connection) {
        let tokens: Vec<_> = self.held.keys().cloned().collect();
        // Ignore an expired session here. Expiry also closes the delivery channel, and the main loop handles that.
        let cancelled = connection.heartbeat(&tokens).unwrap_or_default();
        for handle in cancelled.iter().filter_map(|token| self.held.remove(token)) {
            handle.abort();
        }
    }
}

/// Runs one task and reports its result.
async fn execute(engine: EngineCore, adapter: Adapter, task: Task) {
    let heartbeat = || async { drop(engine.task_heartbeat(&task.token, None).await) };
    let result = with_heartbeats(adapter.execute(&task), task.heartbeat_timeout_ms, heartbeat).await;
    report(&engine, &task.token, result).await;
}

/// Sends heartbeats until `work` is done. The heartbeats run concurrently with `work`, because one heartbeat may wait
/// seconds for a leader.
async fn with_heartbeats<T, F: Future<Output = ()>>(
    work: impl Future<Output = T>,
    timeout_ms: Option<u64>,
    heartbeat: impl Fn() -> F,
) -> T {
    let Some(timeout_ms) = timeout_ms else { return work.await };
    let heartbeats = async {
        loop {
            tokio::time::sleep(Duration::from_millis((timeout_ms / 3).max(1))).await;
            heartbeat().await;
        }
    };
    tokio::select! {
        result = work => result,
        never = heartbeats => never,
    }
}

/// Reports a result, and retries until the engine responds. Retrying is safe, because a repeated result gets the same
/// response.
async fn report(engine: &EngineCore, token: &str, result: Result<Payload, Failure>) {
    let mut pause = PAUSE;
    loop {
        let answered = match result.clone() {
            Ok(output) => {
                let complete = Complete { token: token.to_owned(), output, ..Complete::default() };
                engine.complete(complete).await
            }
            Err(Failure { error, unknown }) => engine.fail_built_in(token, error, unknown).await,
        };
        match answered {
            Ok(_) => return,
            Err(Error { code: Code::NoLeader | Code::OutcomeUnknown | Code::Overloaded, .. }) => {
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
            Err(error) => return tracing::error!(%error, "the result of a built-in task was rejected"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_heartbeat_that_waits_for_a_leader_does_not_delay_the_request() {
        let (start, request_timeout) = (Instant::now(), Duration::from_secs(2));
        let heartbeat = || tokio::time::sleep(Duration::from_secs(60));
        with_heartbeats(tokio::time::sleep(request_timeout), Some(3_000), heartbeat).await;
        assert_eq!(start.elapsed(), request_timeout);
    }
}
