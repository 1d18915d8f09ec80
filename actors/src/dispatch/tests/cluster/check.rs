//! Checks invariants and runs the cluster to quiescence.

use super::*;

fn serves(session: &super::super::super::session::Session, queue: &Queue) -> bool {
    session.contracts.iter().any(|contract| contract.task_name == queue.task)
}

impl World {
    /// Checks that no new offer skipped an older waiting unit.
    pub(super) fn check_order(&self, before: &[Vec<Ready>]) {
        for offer in
            self.offers.iter().filter(|offer| offer.fresh && self.is_led_by(shard_of_ready(&offer.ready), offer.node))
        {
            let after = self.waiting_at(offer.node);
            let (queue, place) = (&offer.ready.queue, offer.ready.position());
            let older =
                |old: &&Ready| old.queue == *queue && old.position() < place && before[offer.node].contains(old);
            assert_eq!(after.iter().find(older), None, "jumped by {:?}", offer.ready);
        }
    }

    pub(super) fn check(&self) {
        for node in 0..NODES {
            self.check_dispatches(node);
            self.check_idle(node);
        }
    }

    fn check_dispatches(&self, node: usize) {
        let state = self.nodes[node].dispatcher.lock();
        for flight in self.flight.values().filter(|flight| self.is_led_by(shard_of(&flight.token.execution_id), node)) {
            assert!(state.in_flight.contains_key(&flight.token), "a hand-over that nobody watches: {:?}", flight.token);
        }
        for (token, dispatch) in &state.in_flight {
            let speaks = dispatch.shard.is_some_and(|shard| self.is_led_by(shard, node));
            let live = self.flight.contains_key(&token.to_string());
            assert!(!speaks || live, "a token that is over was left behind: {token:?}");
        }
        let offers = self.offers.iter().filter(|offer| offer.node == node).count();
        let held = state.matching.as_ref().map_or(0, |matching| matching.held.len() + matching.pending.len());
        assert_eq!(state.reserved.len(), offers + held + self.network.slots_of(node), "reserved slots of node {node}");
    }

    /// Checks that no slot is idle while its dispatcher knows a matching local or remote task.
    fn check_idle(&self, node: usize) {
        let waiting = self.waiting_at(node);
        let mut state = self.nodes[node].dispatcher.lock();
        for ready in waiting {
            let reading = self.refills.iter().any(|(at, _, queue)| *at == node && *queue == ready.queue);
            let stalled = SHARDS.iter().any(|shard| {
                let task_queue = state.queues.find(&ready.queue);
                let task_queue = task_queue.and_then(|task_queue| state.queues.get_mut(task_queue));
                task_queue.is_some_and(|task_queue| task_queue.window(*shard, 0, |window| window.is_stalled()))
            });
            // A timer ends the moment in which a task waits for the workers of other nodes.
            let task_queue = state.queues.find(&ready.queue).and_then(|id| state.queues.get(id));
            if task_queue.is_some_and(|task_queue| task_queue.spread.is_some()) {
                continue;
            }
            let idle = state.sessions.all().find(|session| session.idle > 0 && serves(session, &ready.queue));
            // Exempt a deposed leader: its stale queues may block other tasks until it resigns.
            let deposed = self.nodes[node].sinks.keys().any(|shard| !self.is_led_by(*shard, node));
            assert!(reading || stalled || deposed || idle.is_none(), "{ready:?} waits, {idle:?} is idle");
        }
        for session in state.sessions.all().filter(|session| session.idle > 0) {
            let peers = session.queues.iter().filter_map(|task_queue| state.queues.queue(*task_queue));
            let peers = peers.filter_map(|queue| state.demands.oldest(queue)).next();
            assert!(peers.is_none(), "{session:?} is idle and {peers:?} is known to wait");
        }
    }

    /// Checks that no slot is lost: once the worker has read its whole stream, each slot that it offered and has not
    /// used must be idle, reserved or suspended.
    pub(super) fn check_slots(&self, worker: usize) {
        let home = self.workers[worker].home;
        if self.nodes[home].draining {
            return;
        }
        let state = self.nodes[home].dispatcher.lock();
        let session = state.sessions.find(&format!("s{worker}")).and_then(|no| state.sessions.get(no));
        if let Some(channel) = session.and_then(|session| session.stream).map(|id| &state.channels[&id]) {
            let unused = channel.idle + channel.reserved + channel.suspended_slots.unwrap_or(0);
            assert_eq!(unused, self.workers[worker].credit as usize, "slots got lost");
        }
    }

    /// Checks that a node cancels no live task of a shard that it leads.
    pub(super) fn check_cancels(&self, node: usize, cancel: &[String]) {
        for text in cancel {
            let token: Token = text.parse().unwrap();
            let live = self.flight.get(text).is_some_and(|flight| !flight.stop);
            assert!(!live || !self.is_led_by(shard_of(&token.execution_id), node), "it lives: {token:?}");
        }
    }

    /// Checks that a confirmed task is not declared lost while its worker is in contact. `judge` is the node that
    /// declared the loss, and `evidence` is the logical time of the token list that it acted on.
    pub(super) fn check_loss(
        &self,
        judge: usize,
        leader: usize,
        token: &Token,
        reason: UncertainReason,
        evidence: u64,
    ) {
        let text = token.to_string();
        let worker = self.flight[&text].worker;
        let Some(said) = self.workers[worker].held_tokens.get(&text).copied().flatten() else { return };
        let told = evidence.min(self.nodes[judge].known[worker]);
        let long_ago = |at: Option<Instant>| at.is_none_or(|at| at + SESSION <= Instant::now());
        match reason {
            // Allow the loss if the worker confirmed the task only after that token list, or if the worker has reported
            // nothing for a whole session timeout. A live worker lists its tokens several times per session timeout.
            UncertainReason::NotReceived => {
                assert!(said > told || long_ago(self.workers[worker].said), "it said that it has it: {token:?}");
            }
            UncertainReason::WorkerLost => {
                // Allow the loss if the leader has had no contact or no token list for a session timeout. The second
                // case arises when the leader wrongly cancelled the task and waited in vain for the worker to list it
                // again.
                let Node { heard, listed, .. } = &self.nodes[leader];
                assert!(long_ago(heard[worker]) || long_ago(listed[worker]), "it lives: {token:?}");
            }
            _ => {}
        }
    }

    // ---- quiescence

    /// Delivers all messages, completes all commits and repeats the periodic reports.
    pub(super) async fn settle(&mut self) {
        self.network.heal();
        for node in 0..NODES {
            if self.nodes[node].draining {
                self.crash(node);
            }
            self.resign_deposed(node);
        }
        self.broken_streams.clear();
        // Process the tasks that the closed streams have requeued.
        self.process_calls();
        for round in 0..24 {
            self.clear();
            for node in 0..NODES {
                self.broadcast_demand(node);
                if round % 8 == 0 {
                    self.broadcast_liveness(node);
                    self.poll_interests(node);
                }
            }
            self.clear();
            for worker in 0..WORKERS {
                self.read(worker, true);
            }
            self.advance(DEMAND_EVERY).await;
        }
        self.clear();
        // Expect the dispatchers to know all units again: they have reread the rows of silently dropped offers by now.
        self.silently_dropped.clear();
        self.check_rest();
    }

    fn clear(&mut self) {
        self.process_calls();
        for _ in 0..200 {
            (0..NODES).for_each(|node| self.report(node));
            self.match_idle();
            if self.network.is_idle() && self.offers.is_empty() && self.refills.is_empty() {
                return;
            }
            self.deliver_all();
            while !self.refills.is_empty() {
                self.refill(0);
                self.process_calls();
            }
            while !self.offers.is_empty() {
                self.commit(0);
            }
            self.pump();
        }
        panic!("it goes on for ever");
    }

    /// Checks that no task waits while a matching slot is idle on any node.
    fn check_rest(&self) {
        assert!(self.network.is_idle());
        for ready in self.rows.values() {
            for (number, node) in self.nodes.iter().enumerate() {
                let state = node.dispatcher.lock();
                let idle = state.sessions.all().find(|session| session.idle > 0 && serves(session, &ready.queue));
                assert!(idle.is_none(), "{ready:?} waits for ever, {idle:?} is idle at node {number}");
            }
        }
        for node in &self.nodes {
            assert!(node.dispatcher.lock().reserved.is_empty());
        }
    }

    /// Unregisters all workers, drains the queues with one worker, and checks that no state is left.
    pub(super) async fn finish(&mut self) {
        self.polls.clear();
        self.settle().await;
        for worker in 0..WORKERS {
            self.unregister(worker);
        }
        self.settle().await;
        for _ in 0..100 {
            self.offer(0, 8);
            self.settle().await;
            self.heartbeat(0, true);
            self.clear();
            while !self.workers[0].held_tokens.is_empty() {
                let (before, home) = (self.workers[0].held_tokens.len(), self.workers[0].home);
                self.result(0, 0, home, false);
                self.clear();
                assert!(self.workers[0].held_tokens.len() < before, "a result that nobody answers");
            }
            if self.rows.is_empty() && self.flight.is_empty() {
                break;
            }
            self.advance(Duration::from_secs(5)).await;
        }
        assert!(self.rows.is_empty() && self.flight.is_empty(), "lost: {:?}", self.rows);
        self.unregister(0);
        self.settle().await;
        self.advance(SESSION + SESSION).await;
        self.settle().await;
        for node in &self.nodes {
            assert_nothing_in_flight(&node.dispatcher);
            let state = node.dispatcher.lock();
            assert!(state.channels.is_empty() && state.queues.len() == 0 && state.sessions.len() == 0, "{state:?}");
        }
    }
}
