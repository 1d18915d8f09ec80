//! Sends and handles messages between simulated nodes.

use futures::FutureExt;

use super::*;
use crate::error::{Code, Error};

#[derive(Debug)]
pub(super) enum What {
    /// Sessions that are connected to the sender; true: their worker has just said what it holds.
    Sessions(Vec<Register>, bool),
    Alive(Vec<String>),
    Heartbeat(String, Vec<String>),
    Unregister(String),
    Demand(Vec<Demand>),
    Fetch(u64),
    TakeBack(Token, UncertainReason),
    Stop(String, Token),
    /// A result; true: something follows from it.
    Result(u64, Token, bool),
    /// Answers: sessions that are not known, for a fetch perhaps; and what was asked for.
    Unknown(Vec<String>, Option<u64>),
    Tasks(u64, Vec<Task>),
    NotLed(u64),
}

#[derive(Debug)]
struct Letter {
    from: usize,
    to: usize,
    what: What,
    /// What the sender knew of the hands of workers.
    known: [u64; WORKERS],
}

/// Slots that go to another node, with a result perhaps, until its answer.
#[derive(Debug)]
struct Asked {
    from: usize,
    to: usize,
    session: String,
    slots: Vec<Slot>,
    again: bool,
    result: Option<Token>,
}

/// A poll in the name of a session of another node.
struct Serving {
    node: usize,
    asked: u64,
    poll: Poll,
}

/// What is under way.
#[derive(Default)]
pub(super) struct Post {
    letters: Vec<Letter>,
    asked: BTreeMap<u64, Asked>,
    serving: Vec<Serving>,
    broken: BTreeSet<(usize, usize)>,
    /// What the sender of the letter that is read knew.
    pub(super) reading: Option<[u64; WORKERS]>,
    last: u64,
}

fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

impl Post {
    pub(super) fn heal(&mut self) {
        self.broken.clear();
    }

    pub(super) fn reaches(&self, a: usize, b: usize) -> bool {
        !self.broken.contains(&pair(a, b))
    }

    pub(super) fn is_idle(&self) -> bool {
        self.letters.is_empty() && self.asked.is_empty() && self.serving.is_empty()
    }

    /// How many slots of a node are with others.
    pub(super) fn slots_of(&self, node: usize) -> usize {
        self.asked.values().filter(|asked| asked.from == node).map(|asked| asked.slots.len()).sum()
    }
}

impl World {
    pub(super) fn send(&mut self, from: usize, to: usize, what: What) {
        if self.post.reaches(from, to) {
            let known = self.nodes[from].known;
            self.post.letters.push(Letter { from, to, what, known });
        }
    }

    pub(super) fn send_all(&mut self, from: usize, what: impl Fn() -> What) {
        for to in (0..NODES).filter(|to| *to != from) {
            self.send(from, to, what());
        }
    }

    /// Slots go to another node.
    pub(super) fn ask(
        &mut self,
        from: usize,
        to: usize,
        session: String,
        slots: Vec<Slot>,
        with: Option<(Token, bool)>,
    ) {
        self.post.last += 1;
        let number = self.post.last;
        let result = with.as_ref().map(|(token, _)| token.clone());
        self.post.asked.insert(number, Asked { from, to, session, slots, again: false, result });
        if !self.post.reaches(from, to) {
            return self.unanswered(number);
        }
        self.send(
            from,
            to,
            match with {
                Some((token, follow)) => What::Result(number, token, follow),
                None => What::Fetch(number),
            },
        );
    }

    /// The connection broke before the answer came.
    fn unanswered(&mut self, number: u64) {
        let Some(asked) = self.post.asked.remove(&number) else { return };
        if asked.result.is_none() {
            self.nodes[asked.from].dispatcher.clear_peer_demand(id(asked.to), &asked.session);
        }
        drop(asked.slots);
    }

    pub(super) fn cut(&mut self, a: usize, b: usize, stays: bool) {
        if a == b {
            return;
        }
        self.post.letters.retain(|letter| pair(letter.from, letter.to) != pair(a, b));
        if stays {
            self.post.broken.insert(pair(a, b));
        }
        let asked = self.post.asked.iter().filter(|(_, asked)| pair(asked.from, asked.to) == pair(a, b));
        for number in asked.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.unanswered(number);
        }
    }

    /// A node is gone, and with it whatever it was about to say.
    pub(super) fn forget_node(&mut self, node: usize) {
        self.post.serving.retain(|serving| serving.node != node);
        self.post.asked.retain(|_, asked| asked.from != node);
        for other in (0..NODES).filter(|other| *other != node) {
            self.cut(node, other, false);
        }
    }

    pub(super) fn deliver_all(&mut self) {
        while !self.post.letters.is_empty() {
            let (from, to) = (self.post.letters[0].from, self.post.letters[0].to);
            self.deliver(from, to);
        }
    }

    /// The next letter of one node to another.
    pub(super) fn deliver(&mut self, from: usize, to: usize) {
        let next = self.post.letters.iter().position(|letter| (letter.from, letter.to) == (from, to));
        let Some(letter) = next.map(|next| self.post.letters.remove(next)) else { return };
        self.post.reading = Some(letter.known);
        self.open(letter);
        self.hear();
        self.post.reading = None;
        self.pump();
    }

    fn open(&mut self, letter: Letter) {
        let Letter { from, to, what, known } = letter;
        let (dispatcher, now) = (self.nodes[to].dispatcher.clone(), Instant::now());
        match what {
            What::Sessions(sessions, said) => self.introduced(from, to, sessions, said, known),
            What::Alive(sessions) => {
                let unknown = dispatcher.touch_remote(id(from), &sessions, now);
                for session in sessions.iter().filter(|session| !unknown.contains(session)) {
                    self.nodes[to].heard[worker_of(session)] = Some(now);
                }
                if !unknown.is_empty() {
                    self.send(to, from, What::Unknown(unknown, None));
                }
            }
            What::Heartbeat(session, tokens) => {
                match dispatcher.remote_heartbeat(id(from), &session, Some(&tokens), now) {
                    Ok(alive) => {
                        self.note_list(to, worker_of(&session), known);
                        self.check_cancels(to, &alive.cancel);
                    }
                    Err(_) => self.send(to, from, What::Unknown(vec![session], None)),
                }
            }
            What::Unregister(session) => dispatcher.unregister(&session),
            What::Demand(demands) => dispatcher.set_peer_demand(id(from), demands),
            What::Fetch(number) => self.fetched(from, to, number),
            What::TakeBack(token, reason) => self.take_back_for(from, to, token, reason),
            What::Stop(session, token) => dispatcher.stop_local(&session, &token),
            What::Result(number, token, follow) => self.result_for(from, to, number, &token, follow),
            What::Unknown(sessions, asked) => self.unknown(to, from, &sessions, asked),
            What::Tasks(number, tasks) => self.tasks_came(number, tasks),
            What::NotLed(number) => self.unanswered(number),
        }
    }

    pub(super) fn introduced(
        &mut self,
        from: usize,
        to: usize,
        sessions: Vec<Register>,
        said: bool,
        known: [u64; WORKERS],
    ) {
        for session in sessions {
            let worker = worker_of(session.worker_session_id.as_deref().unwrap());
            self.note_list(to, worker, known);
            let cancel = self.nodes[to].dispatcher.register_remote(id(from), session, said, Instant::now()).unwrap();
            self.check_cancels(to, &cancel);
        }
    }

    fn note_list(&mut self, to: usize, worker: usize, known: [u64; WORKERS]) {
        self.nodes[to].known[worker] = self.nodes[to].known[worker].max(known[worker]);
        self.nodes[to].heard[worker] = Some(Instant::now());
        self.nodes[to].listed[worker] = Some(Instant::now());
    }

    fn unknown(&mut self, at: usize, from: usize, sessions: &[String], asked: Option<u64>) {
        let known: Vec<_> = sessions.iter().filter_map(|name| self.nodes[at].dispatcher.registration(name)).collect();
        if !known.is_empty() {
            self.send(at, from, What::Sessions(known, false));
        }
        let Some(number) = asked else { return };
        match self.post.asked.get_mut(&number) {
            Some(asked) if !asked.again => {
                asked.again = true;
                self.send(at, from, What::Fetch(number));
            }
            _ => self.unanswered(number),
        }
    }

    fn fetched(&mut self, from: usize, to: usize, number: u64) {
        let Some(asked) = self.post.asked.get(&number) else { return };
        let slots = u32::try_from(asked.slots.len()).unwrap();
        match self.nodes[to].dispatcher.open_remote_poll(&asked.session, slots, Instant::now()) {
            Ok(poll) => self.post.serving.push(Serving { node: to, asked: number, poll }),
            Err(Error { code: Code::UnknownSession, .. }) => {
                let session = asked.session.clone();
                self.send(to, from, What::Unknown(vec![session], Some(number)));
            }
            Err(_) => self.send(to, from, What::Tasks(number, Vec::new())),
        }
    }

    fn result_for(&mut self, from: usize, to: usize, number: u64, token: &Token, follow: bool) {
        if !self.is_led_by(shard_of(&token.execution_id), to) {
            return self.send(to, from, What::NotLed(number));
        }
        let poll = self.post.asked.get(&number).filter(|asked| !asked.slots.is_empty()).and_then(|asked| {
            let slots = u32::try_from(asked.slots.len()).unwrap();
            self.nodes[to].dispatcher.open_remote_poll(&asked.session, slots, Instant::now()).ok()
        });
        self.decide(to, token, follow);
        match poll {
            Some(poll) => self.post.serving.push(Serving { node: to, asked: number, poll }),
            None => self.send(to, from, What::Tasks(number, Vec::new())),
        }
    }

    /// Answers polls in the name of others that are done.
    pub(super) fn pump(&mut self) {
        let mut nth = 0;
        while nth < self.post.serving.len() {
            let serving = &mut self.post.serving[nth];
            let Some(tasks) = serving.poll.next(Instant::now()).now_or_never() else {
                nth += 1;
                continue;
            };
            let Serving { node, asked, .. } = self.post.serving.remove(nth);
            // Nobody waits for the answer if the connection broke.
            if let Some(to) = self.post.asked.get(&asked).map(|asked| asked.from) {
                self.send(node, to, What::Tasks(asked, tasks));
            }
        }
        self.hear();
    }

    fn tasks_came(&mut self, number: u64, tasks: Vec<Task>) {
        let Some(Asked { from, to, session, slots, result, .. }) = self.post.asked.remove(&number) else { return };
        let dispatcher = self.nodes[from].dispatcher.clone();
        match result {
            Some(token) => {
                dispatcher.settled_remotely(&token);
                let led_here = self.nodes[from].sinks.contains_key(&shard_of(&token.execution_id));
                assert!(led_here || !dispatcher.is_in_flight(&token), "what is over is kept: {token:?}");
                self.workers[worker_of(&session)].hand.remove(&token.to_string());
            }
            None if tasks.len() < slots.len() => dispatcher.clear_peer_demand(id(to), &session),
            None => {}
        }
        let mut slots = slots.into_iter();
        for task in tasks {
            let slot = slots.next().expect("more came than was asked for");
            assert_eq!(slot.session_id(), session, "a task of one session in a slot of another");
            dispatcher.deliver_fetched(slot, task);
        }
        drop(slots);
    }

    // ---- what is told again and again

    pub(super) fn tell_alive(&mut self, node: usize) {
        let now = Instant::now();
        let since = now.checked_sub(Duration::from_secs(7)).unwrap_or(now);
        let connected = self.nodes[node].dispatcher.local_sessions(since).into_iter();
        let sessions: Vec<_> = connected.filter_map(|session| session.worker_session_id).collect();
        if !sessions.is_empty() {
            self.send_all(node, || What::Alive(sessions.clone()));
        }
    }

    pub(super) fn tell_demand(&mut self, node: usize) {
        let asked = std::mem::take(&mut *self.nodes[node].others.demand.lock().unwrap());
        if !asked && !self.nodes[node].told {
            return;
        }
        let demands = self.nodes[node].dispatcher.demand();
        if demands.is_empty() && !self.nodes[node].told {
            return;
        }
        self.nodes[node].told = !demands.is_empty();
        self.send_all(node, || What::Demand(demands.clone()));
    }
}
