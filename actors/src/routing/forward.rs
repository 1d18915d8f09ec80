//! Forwards a request to the shard leader.
//!
//! A request goes to the last known leader. A non-leader refuses it without effect, and the request is retried on the
//! next known leader until the deadline. The receiver never forwards a request again, so requests cannot loop. If a
//! response is lost, only idempotent requests are retried; the others have an unknown outcome.

use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::answer;
use tokio::sync::watch;
use tokio::time::Instant;

use super::wire;
use crate::error::{Code, Error, Result};
use crate::execution::condition::Unmet;
use crate::execution::{Request, Response};
use crate::failure::outcome_unknown;
use crate::peer::{RpcError, remote_leader, until_deposed, wait_for_leader};

/// Access to a shard's leader, local or remote.
pub(super) trait Route: Sync {
    /// True if this node is the leader and has started serving.
    fn is_leader(&self) -> bool;

    /// This node.
    fn me(&self) -> NodeId;

    /// This node's view of the leadership.
    fn leadership(&self) -> watch::Receiver<Leadership>;

    /// Handles the request on this node, or returns `NO_LEADER` on a follower.
    fn handle_locally(&self, request: Request) -> impl Future<Output = Result<Response>> + Send;

    /// Calls a peer, which does not forward the request.
    fn call(&self, node: NodeId, request: &Request) -> impl Future<Output = Result<answer::What, RpcError>> + Send;
}

/// The outcome of one attempt.
enum Attempt {
    Answered(Result<Response>),
    /// The request had no effect; another node may be the leader.
    NoLeader,
    /// The request was sent and may have been applied.
    Unknown,
}

/// Sends a request to the leader. Once an attempt may have been applied, errors that mean "not applied" are reported as
/// an unknown outcome.
pub(super) async fn forward_to_leader(
    route: &impl Route,
    id: &str,
    request: Request,
    until: Instant,
) -> Result<Response> {
    let mut unknown = false;
    loop {
        match try_once(route, &request).await {
            Attempt::Answered(Err(Error { code: Code::Overloaded, .. })) if unknown => return Err(outcome_unknown(id)),
            // The earlier attempt may be the reason why the condition fails.
            Attempt::Answered(Err(error)) if unknown && Unmet::of(&error).is_some() => return Err(outcome_unknown(id)),
            Attempt::Answered(answer) => return answer,
            Attempt::Unknown if !request.is_idempotent() => return Err(outcome_unknown(id)),
            Attempt::Unknown => unknown = true,
            Attempt::NoLeader => {}
        }
        let waited = wait_for_leader(route.leadership(), until).await;
        waited.map_err(|no_leader| if unknown { outcome_unknown(id) } else { no_leader })?;
    }
}

async fn try_once(route: &impl Route, request: &Request) -> Attempt {
    let answer = if route.is_leader() {
        route.handle_locally(request.clone()).await
    } else {
        let known = *route.leadership().borrow();
        let Some(leader) = remote_leader(known, route.me()) else { return Attempt::NoLeader };
        let asked = match request.is_idempotent() {
            true => until_deposed(route.leadership(), leader, route.call(leader, request)).await,
            false => route.call(leader, request).await,
        };
        match asked {
            Ok(answer::What::Ask(answer)) => wire::decode_response(answer),
            Ok(_) | Err(RpcError::Unknown) => return Attempt::Unknown,
            Err(RpcError::NotSent) => return Attempt::NoLeader,
            Err(RpcError::Fault(error)) => Err(error),
        }
    };
    match answer {
        Err(Error { code: Code::NoLeader, .. }) => Attempt::NoLeader,
        Err(Error { code: Code::OutcomeUnknown, .. }) => Attempt::Unknown,
        answer => Attempt::Answered(answer),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};
    use std::sync::Mutex;
    use std::time::Duration;

    use super::*;
    use crate::failure::not_leader;

    const ME: NodeId = NodeId(1);
    const TIMEOUT: Duration = Duration::from_secs(5);

    /// A node's scripted reaction to a request.
    #[derive(Clone, Copy, Debug)]
    enum Reaction {
        /// The node is the leader and applies the request.
        Done,
        /// The node applies the request, but the response is lost.
        Lost,
        /// The node is not the leader or its commit was refused, so the request has no effect.
        Refused,
        /// The node is the leader and is overloaded.
        Overloaded,
        /// The node cannot be reached.
        Unreachable,
        /// The node never responds.
        Silent,
    }

    /// Nodes with a script of reactions each. The last reaction repeats.
    struct FakeCluster {
        leads_here: bool,
        leadership: watch::Sender<Leadership>,
        reactions: Mutex<BTreeMap<NodeId, VecDeque<Reaction>>>,
        asked: Mutex<Vec<u64>>,
        done: Mutex<u32>,
        /// The leader to announce after each request.
        moves: Mutex<VecDeque<u64>>,
    }

    fn led_by(node: u64) -> Leadership {
        Leadership::Follower { leader: Some(NodeId(node)) }
    }

    impl FakeCluster {
        fn new<const N: usize>(leader: u64, reactions: [(u64, &[Reaction]); N]) -> Self {
            let reactions =
                reactions.into_iter().map(|(node, reactions)| (NodeId(node), reactions.iter().copied().collect()));
            Self {
                leads_here: false,
                leadership: watch::Sender::new(led_by(leader)),
                reactions: Mutex::new(reactions.collect()),
                asked: Mutex::default(),
                done: Mutex::default(),
                moves: Mutex::default(),
            }
        }

        fn moves(self, to: impl IntoIterator<Item = u64>) -> Self {
            *self.moves.lock().unwrap() = to.into_iter().collect();
            self
        }

        fn asked(&self) -> Vec<u64> {
            self.asked.lock().unwrap().clone()
        }

        fn done(&self) -> u32 {
            *self.done.lock().unwrap()
        }

        fn reaction(&self, node: NodeId) -> Reaction {
            self.asked.lock().unwrap().push(node.0);
            if let Some(next) = self.moves.lock().unwrap().pop_front() {
                self.leadership.send_replace(led_by(next));
            }
            let mut reactions = self.reactions.lock().unwrap();
            let reactions = reactions.get_mut(&node).expect("a node that nobody knows is asked");
            let reaction = if reactions.len() > 1 { reactions.pop_front() } else { reactions.front().copied() };
            let reaction = reaction.unwrap_or(Reaction::Refused);
            *self.done.lock().unwrap() += u32::from(matches!(reaction, Reaction::Done | Reaction::Lost));
            reaction
        }

        async fn send(&self, request: Request) -> Result<(), Code> {
            let began = Instant::now();
            let result = forward_to_leader(self, "x", request, began + TIMEOUT).await;
            assert!(began.elapsed() <= TIMEOUT + Duration::from_millis(25), "it outlasts its deadline");
            result.map(drop).map_err(|error| error.code)
        }
    }

    impl Route for FakeCluster {
        fn is_leader(&self) -> bool {
            self.leads_here
        }

        fn me(&self) -> NodeId {
            ME
        }

        fn leadership(&self) -> watch::Receiver<Leadership> {
            self.leadership.subscribe()
        }

        async fn handle_locally(&self, _: Request) -> Result<Response> {
            match self.reaction(ME) {
                Reaction::Done => Ok(Response::Done),
                Reaction::Lost => Err(outcome_unknown("x")),
                _ => Err(not_leader()),
            }
        }

        async fn call(&self, node: NodeId, _: &Request) -> Result<answer::What, RpcError> {
            match self.reaction(node) {
                Reaction::Done => Ok(answer::What::Ask(wire::encode_response(Response::Done))),
                Reaction::Lost => Err(RpcError::Unknown),
                Reaction::Refused => Err(RpcError::Fault(not_leader())),
                Reaction::Overloaded => Err(RpcError::Fault(Error::new(Code::Overloaded, "later"))),
                Reaction::Unreachable => Err(RpcError::NotSent),
                Reaction::Silent => std::future::pending().await,
            }
        }
    }

    /// A request that is not idempotent.
    fn non_idempotent() -> Request {
        Request::Remove
    }

    /// An idempotent request.
    fn idempotent() -> Request {
        Request::Pause
    }

    use Reaction::{Done, Lost, Overloaded, Refused, Silent, Unreachable};

    #[tokio::test(start_paused = true)]
    async fn request_follows_a_leader_change() {
        for request in [non_idempotent(), idempotent()] {
            let cluster = FakeCluster::new(2, [(2, &[Refused]), (3, &[Done])]).moves([3]);
            assert_eq!(cluster.send(request).await, Ok(()));
            assert_eq!((cluster.asked(), cluster.done()), (vec![2, 3], 1));
        }
    }

    /// Every node refuses and leadership keeps moving. The caller still gets an error by its deadline.
    #[tokio::test(start_paused = true)]
    async fn request_times_out_if_the_leader_keeps_moving() {
        for reaction in [Refused, Unreachable] {
            let cluster = FakeCluster::new(2, [(2, &[reaction]), (3, &[reaction])]);
            let cluster = cluster.moves((0..1_000).map(|n| 2 + (n + 1) % 2));
            let began = Instant::now();
            // Notify the watchers periodically, so that the request sees each leader change.
            let moving = async {
                loop {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                    cluster.leadership.send_modify(|_| ());
                }
            };
            let result =
                tokio::select! { result = cluster.send(non_idempotent()) => result, () = moving => unreachable!() };
            assert_eq!(result, Err(Code::NoLeader));
            assert!(began.elapsed() >= TIMEOUT, "it is tried as long as there is time");
            assert!(cluster.asked().len() <= 1_000 && cluster.done() == 0, "{:?}", cluster.asked().len());
        }
    }

    /// While the leader stays the same, retries are 25 ms apart. While no leader is known, no request is sent.
    #[tokio::test(start_paused = true)]
    async fn retries_are_rate_limited_and_sent_only_to_a_known_leader() {
        let cluster = FakeCluster::new(2, [(2, &[Refused])]);
        assert_eq!(cluster.send(idempotent()).await, Err(Code::NoLeader));
        assert_eq!(cluster.asked().len(), 201);
        cluster.leadership.send_replace(Leadership::Follower { leader: None });
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::NoLeader));
        assert_eq!(cluster.asked().len(), 201);
        cluster.leadership.send_replace(Leadership::Stopped);
        let began = Instant::now();
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::NoLeader));
        assert_eq!(began.elapsed(), Duration::ZERO, "a group that has stopped here is not waited for");
    }

    /// After a lost response, only an idempotent request is retried. For any other request, the caller gets
    /// `OUTCOME_UNKNOWN`.
    #[tokio::test(start_paused = true)]
    async fn lost_response_is_an_unknown_outcome_unless_the_request_is_idempotent() {
        let cluster = FakeCluster::new(2, [(2, &[Lost, Done])]);
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::OutcomeUnknown));
        assert_eq!((cluster.asked(), cluster.done()), (vec![2], 1));
        let cluster = FakeCluster::new(2, [(2, &[Lost]), (3, &[Done])]).moves([3]);
        assert_eq!(cluster.send(idempotent()).await, Ok(()));
        assert_eq!((cluster.asked(), cluster.done()), (vec![2, 3], 2));
    }

    /// An attempt that was refused or not delivered never makes the outcome unknown. Only a lost response does,
    /// whatever attempts precede or follow it.
    #[tokio::test(start_paused = true)]
    async fn undelivered_or_refused_request_has_a_known_outcome() {
        let cluster = FakeCluster::new(2, [(2, &[Unreachable, Refused, Unreachable, Done])]);
        assert_eq!(cluster.send(non_idempotent()).await, Ok(()));
        assert_eq!((cluster.asked(), cluster.done()), (vec![2, 2, 2, 2], 1));
        let cluster = FakeCluster::new(2, [(2, &[Unreachable, Refused, Lost, Done])]);
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::OutcomeUnknown));
        assert_eq!(cluster.done(), 1);
    }

    /// Regression: the response to a cancel was lost, and then there was no leader. The caller got `NO_LEADER`, which
    /// promises no effect, although the execution was cancelled.
    #[tokio::test(start_paused = true)]
    async fn unknown_outcome_is_not_masked_by_a_later_refusal() {
        let cluster = FakeCluster::new(2, [(2, &[Lost])]);
        assert_eq!(cluster.send(idempotent()).await, Err(Code::OutcomeUnknown));
        let cluster = FakeCluster::new(2, [(2, &[Lost, Refused])]);
        assert_eq!(cluster.send(idempotent()).await, Err(Code::OutcomeUnknown));
        let cluster = FakeCluster::new(2, [(2, &[Lost, Overloaded])]);
        assert_eq!(cluster.send(idempotent()).await, Err(Code::OutcomeUnknown));
        let cluster = FakeCluster::new(2, [(2, &[Refused, Overloaded])]);
        assert_eq!(cluster.send(idempotent()).await, Err(Code::Overloaded));
    }

    /// Nodes 1 and 2 each believe that the other leads. Node 2 refuses instead of forwarding, so the request does not
    /// come back to node 1 and is not applied.
    #[tokio::test(start_paused = true)]
    async fn request_does_not_loop_between_nodes_that_name_each_other_as_leader() {
        let cluster = FakeCluster::new(2, [(1, &[Done]), (2, &[Refused])]);
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::NoLeader));
        assert!(cluster.asked().iter().all(|node| *node == 2), "{:?}", cluster.asked());
        assert_eq!(cluster.done(), 0);
        // A node that is elected but not serving yet does not call itself over the network.
        let cluster = FakeCluster::new(1, [(1, &[Done])]);
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::NoLeader));
        assert_eq!(cluster.asked(), Vec::<u64>::new());
    }

    /// Node 2 does not know that it was deposed, so it processes the request, but its commit is refused. Node 3 then
    /// applies the request once. The same holds if the deposed leader is this node.
    #[tokio::test(start_paused = true)]
    async fn request_refused_by_a_deposed_leader_runs_once_on_the_new_one() {
        let cluster = FakeCluster::new(2, [(2, &[Refused]), (3, &[Done])]).moves([2, 3]);
        assert_eq!(cluster.send(non_idempotent()).await, Ok(()));
        assert_eq!((cluster.asked(), cluster.done()), (vec![2, 2, 3], 1));
        let cluster = FakeCluster { leads_here: true, ..FakeCluster::new(2, [(1, &[Refused, Refused, Done])]) };
        assert_eq!(cluster.send(non_idempotent()).await, Ok(()));
        assert_eq!((cluster.asked(), cluster.done()), (vec![1, 1, 1], 1));
    }

    #[tokio::test(start_paused = true)]
    async fn local_commit_with_an_unknown_outcome_is_retried_only_if_idempotent() {
        let cluster = FakeCluster { leads_here: true, ..FakeCluster::new(2, [(1, &[Lost, Done])]) };
        assert_eq!(cluster.send(non_idempotent()).await, Err(Code::OutcomeUnknown));
        assert_eq!(cluster.done(), 1);
        assert_eq!(cluster.send(idempotent()).await, Ok(()));
    }

    /// An idempotent request waits for an unresponsive leader only until the leader changes.
    #[tokio::test(start_paused = true)]
    async fn idempotent_request_stops_waiting_for_a_deposed_leader() {
        let cluster = FakeCluster::new(2, [(2, &[Silent]), (3, &[Done])]).moves([2]);
        let deposed = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            cluster.leadership.send_replace(led_by(3));
            std::future::pending::<()>().await;
        };
        let result = tokio::select! { result = cluster.send(idempotent()) => result, () = deposed => unreachable!() };
        assert_eq!((result, cluster.asked()), (Ok(()), vec![2, 3]));
    }
}
