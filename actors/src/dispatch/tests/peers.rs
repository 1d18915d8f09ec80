//! Regression tests for dispatches and slots lost between nodes.

use orbit_raft::NodeId;

use super::*;
use crate::dispatch::{Demand, Peers};

pub(super) const HOME: NodeId = NodeId(2);

/// A fake `Peers` that records its calls.
#[derive(Debug, Default)]
pub(super) struct FakePeers {
    fetched: Mutex<Vec<(NodeId, String, Vec<Slot>)>>,
    lost: Mutex<Vec<(Token, UncertainReason)>>,
}

impl Peers for FakePeers {
    fn fetch(&self, node: NodeId, session: Arc<str>, slots: Vec<Slot>) {
        self.fetched.lock().unwrap().push((node, session.to_string(), slots));
    }

    fn requeue(&self, token: Token, reason: UncertainReason, _: Option<Arc<str>>) {
        self.lost.lock().unwrap().push((token, reason));
    }

    fn stop(&self, _: NodeId, _: Arc<str>, _: Token) {}

    fn demand(&self) {}
}

impl FakePeers {
    fn lost(&self) -> Vec<(Token, UncertainReason)> {
        std::mem::take(&mut self.lost.lock().unwrap())
    }

    /// Takes the slots of all fetches, each with its target node.
    pub(super) fn fetched(&self) -> Vec<(NodeId, Slot)> {
        let fetched = std::mem::take(&mut *self.fetched.lock().unwrap());
        fetched.into_iter().flat_map(|(node, _, slots)| slots.into_iter().map(move |slot| (node, slot))).collect()
    }
}

/// A dispatcher that has peers and leads no shard.
pub(super) fn dispatcher_with_peers() -> (Dispatcher, Arc<FakePeers>) {
    let (dispatcher, others) = (Dispatcher::new(settings()), Arc::new(FakePeers::default()));
    dispatcher.set_peers(others.clone());
    (dispatcher, others)
}

pub(super) fn demand(age: u64) -> Vec<Demand> {
    vec![Demand { queue: queue("pay"), count: 1, oldest: order(age) }]
}

pub(super) fn held(token: &Token, worker: &str) -> InFlightTask {
    InFlightTask { token: token.clone(), worker_id: worker.into(), session: worker.into(), stop: false }
}

/// A remote session, as its node reports it.
pub(super) fn session(worker_id: &str, tokens: &[&Token]) -> Register {
    Register { worker_session_id: Some(worker_id.into()), tokens: texts(tokens), ..worker(worker_id, &["pay"]) }
}

pub(super) fn register_from_peer(dispatcher: &Dispatcher, session: Register) {
    dispatcher.register_remote(HOME, session, false, Instant::now()).unwrap();
}

/// Regression: during a fetch, this node became the shard's leader and declared the task lost, because its session did
/// not hold it. The response then delivered the dead task. The worker was never told to stop, because the dispatcher
/// treated the task as reported by its own shard.
#[tokio::test(start_paused = true)]
async fn fetched_task_that_was_already_declared_lost_is_not_delivered() {
    let (dispatcher, others) = dispatcher_with_peers();
    let mut worker = stream(&dispatcher, "w", &["pay"], 1);
    dispatcher.set_peer_demand(HOME, demand(1));
    let (_, slot) = others.fetched().pop().unwrap();
    let late = token("1/late", 1);
    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![held(&late, "w")], Instant::now());
    assert_eq!(shard.lost(), [(late.clone(), UncertainReason::NotReceived)]);
    dispatcher.deliver_fetched(slot, task(&late));
    assert_eq!(delivered(&mut worker), []);
    assert!(!dispatcher.is_in_flight(&late));
    // Check that the dropped task's slot is idle again.
    dispatcher.enqueue(1, ready("pay", "1/next", 2));
    assert_eq!(shard.names(), ["1/next"]);
}

/// A fetched task is delivered before the new leader restores its in-flight rows. The restore must not requeue it.
#[tokio::test(start_paused = true)]
async fn task_fetched_before_a_new_leader_restores_its_dispatches_is_not_requeued() {
    let (dispatcher, others) = dispatcher_with_peers();
    let mut worker = stream(&dispatcher, "w", &["pay"], 1);
    dispatcher.set_peer_demand(HOME, demand(1));
    let (_, slot) = others.fetched().pop().unwrap();
    let token = token("1/a", 1);
    let shard = lead(&dispatcher, 1);
    dispatcher.deliver_fetched(slot, task(&token));
    assert_eq!(delivered(&mut worker), [delivery(&token)]);
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    assert_eq!((shard.lost(), others.lost()), (vec![], vec![]));
    tokio::time::advance(RECEIPT).await;
    dispatcher.tick(Instant::now());
    assert_eq!(shard.lost(), [(token, UncertainReason::NotReceived)], "without a receipt its own shard hears of it");
}

/// Regression: a new leader restores a dispatch with a timer of one session timeout if it does not know the session's
/// tokens. The fetched task then arrived and was confirmed, but the timer still fired and requeued the task although
/// its worker was alive.
#[tokio::test(start_paused = true)]
async fn arrival_of_a_fetched_task_cancels_the_timeout_of_its_restored_dispatch() {
    let (dispatcher, others) = dispatcher_with_peers();
    let worker = stream(&dispatcher, "w", &["pay"], 1);
    dispatcher.set_peer_demand(HOME, demand(1));
    let (_, slot) = others.fetched().pop().unwrap();
    register_from_peer(&dispatcher, session("w", &[]));
    dispatcher.mark_unreachable(HOME);
    let (shard, token) = (lead(&dispatcher, 1), token("1/a", 1));
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    assert_eq!(shard.lost(), []);
    dispatcher.deliver_fetched(slot, task(&token));
    worker.received(&texts(&[&token]));
    for _ in 0..4 {
        tokio::time::advance(SESSION / 3).await;
        worker.heartbeat(&texts(&[&token])).unwrap();
        dispatcher.tick(Instant::now());
    }
    assert_eq!(shard.lost(), []);
    assert!(dispatcher.is_in_flight(&token));
}

/// Regression: a worker moved to a node that the leader could reach but this node could not. This node reported the
/// worker as lost, and the leader redispatched its task although the worker was still in contact.
#[tokio::test(start_paused = true)]
async fn follower_does_not_report_a_silent_worker_as_lost() {
    let (dispatcher, others) = dispatcher_with_peers();
    let mut gone = stream(&dispatcher, "w", &["pay"], 2);
    let (kept, lost) = (token("1/kept", 1), token("1/lost", 2));
    for token in [&kept, &lost] {
        dispatcher.set_peer_demand(HOME, demand(1));
        let (_, slot) = others.fetched().pop().unwrap();
        dispatcher.deliver_fetched(slot, task(token));
    }
    assert_eq!(delivered(&mut gone).len(), 2);
    gone.received(&texts(&[&kept]));
    drop(gone);
    assert_eq!(others.lost(), [(lost, UncertainReason::NotReceived)], "what did not arrive is known here alone");
    tokio::time::advance(SESSION).await;
    dispatcher.tick(Instant::now());
    assert!(!dispatcher.is_in_flight(&kept));
    assert_eq!(others.lost(), []);
}

/// Another leader dispatches a task between two terms in which this node leads. The dispatcher must resign the first
/// term before peers report their tokens. Otherwise it would treat the task's token as dead, and later declare the task
/// lost.
#[tokio::test(start_paused = true)]
async fn task_dispatched_by_another_leader_between_two_terms_is_not_requeued() {
    let (dispatcher, _) = dispatcher_with_peers();
    let first = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![], Instant::now());
    let token = token("1/between", 1);
    register_from_peer(&dispatcher, session("w", &[&token]));
    assert!(!dispatcher.is_in_flight(&token), "as far as the first reign knows, it is dead");
    dispatcher.resign(1);
    register_from_peer(&dispatcher, session("w", &[&token]));
    assert!(dispatcher.is_in_flight(&token));
    let second = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    assert_eq!((first.lost(), second.lost()), (vec![], vec![]));
}

/// Regression: a leader that did not know it was deposed considered a worker's newest token dead and forgot it. When
/// the node became leader again, it declared that task lost, although the worker had listed it.
#[tokio::test(start_paused = true)]
async fn token_that_a_deposed_leader_considered_dead_is_kept_until_the_next_token_list() {
    let (dispatcher, _) = dispatcher_with_peers();
    lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![], Instant::now());
    let token = token("1/newer", 1);
    let dead = dispatcher.register_remote(HOME, session("w", &[&token]), true, Instant::now()).unwrap();
    assert_eq!(dead, texts(&[&token]));
    dispatcher.resign(1);
    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    assert_eq!(shard.lost(), []);
    // The worker's next token list decides whether the task is lost.
    dispatcher.register_remote(HOME, session("w", &[]), true, Instant::now()).unwrap();
    assert_eq!(shard.lost(), [(token, UncertainReason::NotReceived)]);
}

/// Regression: a restarted leader did not know a session, because the session's node responded late. When the session
/// finally arrived, the leader applied its registration before its tokens, and so requeued all its tasks.
#[tokio::test(start_paused = true)]
async fn late_remote_registration_requeues_nothing() {
    let (dispatcher, _) = dispatcher_with_peers();
    let (shard, token, other) = (lead(&dispatcher, 1), token("1/a", 1), token("1/b", 2));
    dispatcher.restore_in_flight(1, vec![held(&token, "w"), held(&other, "w")], Instant::now());
    tokio::time::advance(RECEIPT * 2).await;
    assert_eq!(dispatcher.touch_remote(HOME, &["w".into()], Instant::now()), ["w"], "it is to be introduced");
    register_from_peer(&dispatcher, session("w", &[&token]));
    assert_eq!(shard.lost(), []);
    // The listed task is kept. The unlisted task is declared lost only when its session timeout has passed.
    for _ in 0..3 {
        tokio::time::advance(SESSION / 3).await;
        assert_eq!(dispatcher.touch_remote(HOME, &["w".into()], Instant::now()), Vec::<String>::new());
        dispatcher.tick(Instant::now());
    }
    assert_eq!(shard.lost(), [(other, UncertainReason::WorkerLost)]);
    assert!(dispatcher.is_in_flight(&token));
}

/// Regression: after this node restarted, a worker listed its tokens in a heartbeat and then moved to another node. The
/// registration that the other node relayed did not update the session's contracts here, so fetches for the worker's
/// slots were refused forever.
#[tokio::test(start_paused = true)]
async fn session_known_only_by_its_tokens_is_served_after_remote_registration() {
    let (dispatcher, _) = dispatcher_with_peers();
    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![], Instant::now());
    let (token, now) = (token("1/a", 1), Instant::now());
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], now);
    dispatcher.heartbeat("w", Some(&texts(&[&token])), now).unwrap();
    assert_eq!(dispatcher.open_remote_poll("w", 1, now).unwrap_err().code, crate::error::Code::UnknownSession);
    register_from_peer(&dispatcher, session("w", &[&token]));
    dispatcher.enqueue(1, ready("pay", "1/b", 1));
    let _poll = dispatcher.open_remote_poll("w", 1, now).unwrap();
    assert_eq!((shard.names(), shard.lost()), (vec!["1/b".to_owned()], vec![]));
}

/// Regression: a node missed a new leader's request for the tokens of its sessions, and then reported the sessions as
/// alive. The leader mistook that report for the response to its request. A worker that sent no token lists therefore
/// lost its tasks after one session timeout.
#[tokio::test(start_paused = true)]
async fn leader_requests_the_full_registration_of_a_session_with_unknown_tokens() {
    let (dispatcher, _) = dispatcher_with_peers();
    register_from_peer(&dispatcher, session("w", &[]));
    dispatcher.mark_unreachable(HOME);
    let (shard, token) = (lead(&dispatcher, 1), token("1/a", 1));
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    assert_eq!(dispatcher.touch_remote(HOME, &["w".into()], Instant::now()), ["w"], "what does it hold?");
    register_from_peer(&dispatcher, session("w", &[&token]));
    for _ in 0..4 {
        tokio::time::advance(SESSION / 3).await;
        assert_eq!(dispatcher.touch_remote(HOME, &["w".into()], Instant::now()), Vec::<String>::new());
        dispatcher.tick(Instant::now());
    }
    assert_eq!(shard.lost(), []);
}

/// Local and remote tasks compete for the slot by age.
#[tokio::test(start_paused = true)]
async fn freed_slot_goes_to_the_node_with_the_oldest_task() {
    let (dispatcher, others) = dispatcher_with_peers();
    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![], Instant::now());
    dispatcher.enqueue(1, ready("pay", "1/second", 2));
    dispatcher.set_peer_demand(NodeId(2), demand(3));
    dispatcher.set_peer_demand(NodeId(3), demand(1));
    let worker = stream(&dispatcher, "w", &["pay"], 0);
    let mut order = Vec::new();
    let mut kept = Vec::new();
    for _ in 0..3 {
        worker.offer_slots(1);
        for (node, slot) in others.fetched() {
            order.push(node.0);
            kept.push(slot);
        }
        while let Some((_, slot)) = shard.offered() {
            order.push(1);
            kept.push(slot);
        }
    }
    assert_eq!(order, [3, 1, 2]);
}

/// Regression: in a partial partition, the node that reached both sides passed a worker's slot from one side to a
/// leader on the other side. The worker got the task but could not report its result, so the task waited for a whole
/// session timeout.
#[tokio::test(start_paused = true)]
async fn slot_lent_by_a_peer_is_not_lent_to_a_third_node() {
    const THIRD: NodeId = NodeId(3);
    let (dispatcher, others) = dispatcher_with_peers();
    register_from_peer(&dispatcher, session("remote", &[]));
    // The third node's demand must not get the lent slot, whether it arrives before or after the poll opens.
    dispatcher.set_peer_demand(THIRD, demand(1));
    let _poll = dispatcher.open_remote_poll("remote", 1, Instant::now()).unwrap();
    assert_eq!(others.fetched().len(), 0);
    dispatcher.set_peer_demand(THIRD, demand(1));
    assert_eq!(others.fetched().len(), 0);

    // A local worker's slots still serve the third node, although the lent slot is skipped.
    dispatcher.set_peer_demand(THIRD, Vec::new());
    let _worker = stream(&dispatcher, "local", &["pay"], 2);
    dispatcher.set_peer_demand(THIRD, vec![Demand { count: 3, ..demand(1).remove(0) }]);
    let fetched = std::mem::take(&mut *others.fetched.lock().unwrap());
    let summary: Vec<_> = fetched.iter().map(|(node, session, slots)| (*node, session.as_str(), slots.len())).collect();
    assert_eq!(summary, [(THIRD, "local", 2)]);

    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![], Instant::now());
    dispatcher.enqueue(1, ready("pay", "1/local", 2));
    assert_eq!(shard.names(), ["1/local"]);
}

/// Regression: a follower kept the first claim of a token, and ignored that of its real holder. As the next leader, it
/// then declared the task lost.
#[tokio::test(start_paused = true)]
async fn task_that_another_worker_claimed_survives_a_leader_change() {
    let (dispatcher, _) = dispatcher_with_peers();
    let token = token("1/a", 1);
    register_from_peer(&dispatcher, session("other", &[&token]));
    register_from_peer(&dispatcher, session("w", &[&token]));
    let shard = lead(&dispatcher, 1);
    dispatcher.restore_in_flight(1, vec![held(&token, "w")], Instant::now());
    dispatcher.unregister("other");
    assert_eq!(shard.lost(), []);
    dispatcher.unregister("w");
    assert_eq!(shard.lost(), [(token, UncertainReason::Unregistered)]);
}
