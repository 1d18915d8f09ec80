//! A linearizability checker (I20).
//!
//! This is Wing and Gong's search with Lowe's memoization. It tries every order that the call and return times allow,
//! and never visits the same set of operations in the same state twice. An operation with an unknown outcome never
//! returns: it may take effect at any time after its call, even after all other operations.
//!
//! The search is exponential, so it is limited to a number of steps, which gives the same result on every machine. If
//! the search reaches that limit, the result is unknown.

use std::collections::HashSet;
use std::hash::Hash;

/// The sequential specification of an object.
pub trait Model {
    /// The state of the object.
    type State: Clone + Eq + Hash;
    /// An operation with its response, if it has one.
    type Step;

    /// The initial state.
    fn begin(&self) -> Self::State;

    /// The state after an operation, or `None` if its response is impossible in `state`. An operation without a
    /// response is always possible.
    fn after(&self, state: &Self::State, step: &Self::Step) -> Option<Self::State>;
}

/// An operation with its call and return times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call<S> {
    /// The call time.
    pub begin: u64,
    /// The return time, or `None` if the outcome is unknown.
    pub end: Option<u64>,
    /// The operation.
    pub step: S,
}

/// The result of the search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Order {
    /// The calls are linearizable.
    Exists,
    /// The calls are not linearizable. Holds the indexes of the calls in the failing time window, in call order. That
    /// window starts at the last moment with no call in flight, and ends with the first response that no linearization
    /// can explain.
    None(Vec<usize>),
    /// The search reached its step limit.
    Unknown,
}

/// Searches for a linearization, for at most `steps_max` steps.
#[must_use]
pub fn check<M: Model>(model: &M, calls: &[Call<M::Step>], steps_max: u64) -> Order {
    let all = |upto: u64| calls.iter().enumerate().filter(move |(_, call)| call.begin <= upto);
    let explained = |upto: u64| Search::new(model, all(upto).collect(), upto).run(steps_max);
    match explained(u64::MAX) {
        Some(true) => return Order::Exists,
        None => return Order::Unknown,
        Some(false) => {}
    }
    // Find the shortest failing prefix. A binary search works, because every longer prefix fails too.
    let mut ends: Vec<_> = calls.iter().filter_map(|call| call.end).collect();
    ends.sort_unstable();
    let first = ends.partition_point(|end| explained(*end) != Some(false));
    let Some(upto) = ends.get(first).copied() else { return Order::Unknown };
    Order::None(window(all(upto).collect()))
}

/// The indexes of the calls that began since the last moment with no call in flight.
fn window<S>(mut calls: Vec<(usize, &Call<S>)>) -> Vec<usize> {
    calls.sort_by_key(|(_, call)| call.begin);
    let (mut from, mut busy_until) = (0, 0);
    for (place, (_, call)) in calls.iter().enumerate() {
        if call.begin > busy_until {
            from = place;
        }
        // A call that never returns does not extend the window.
        busy_until = busy_until.max(call.end.unwrap_or(call.begin));
    }
    calls[from..].iter().map(|(index, _)| *index).collect()
}

const NONE: usize = usize::MAX;

/// A doubly linked list of call and return events. Linearized calls are removed from it.
struct Search<'a, M: Model> {
    model: &'a M,
    calls: Vec<&'a Call<M::Step>>,
    /// `(call index, is a return)` in time order. The first entry is the list head.
    events: Vec<(usize, bool)>,
    next: Vec<usize>,
    before: Vec<usize>,
    /// The position of each call's return event.
    answers: Vec<usize>,
}

impl<'a, M: Model> Search<'a, M> {
    /// Prepares a search. Calls that return after `upto` are treated as pending.
    fn new(model: &'a M, calls: Vec<(usize, &'a Call<M::Step>)>, upto: u64) -> Self {
        let calls: Vec<_> = calls.into_iter().map(|(_, call)| call).collect();
        let end = |call: &Call<M::Step>| call.end.filter(|end| *end <= upto);
        // At equal times, calls sort before returns, because the operations may have overlapped.
        let mut times: Vec<_> = calls.iter().enumerate().map(|(who, call)| ((0, call.begin), false, who)).collect();
        let answered = |call: &Call<M::Step>| end(call).map_or((1, 0), |end| (0, end));
        times.extend(calls.iter().enumerate().map(|(who, call)| (answered(call), true, who)));
        times.sort_unstable();
        let events: Vec<_> =
            std::iter::once((NONE, false)).chain(times.into_iter().map(|(_, is, who)| (who, is))).collect();
        let mut answers = vec![NONE; calls.len()];
        for (place, (who, _)) in events.iter().enumerate().filter(|(_, (_, is_answer))| *is_answer) {
            answers[*who] = place;
        }
        let count = events.len();
        let next = (1..=count).map(|place| if place == count { NONE } else { place }).collect();
        let before = (0..count).map(|place| place.wrapping_sub(1)).collect();
        Self { model, calls, events, next, before, answers }
    }

    fn unlink(&mut self, place: usize) {
        let (before, next) = (self.before[place], self.next[place]);
        self.next[before] = next;
        if next != NONE {
            self.before[next] = before;
        }
    }

    fn relink(&mut self, place: usize) {
        let (before, next) = (self.before[place], self.next[place]);
        self.next[before] = place;
        if next != NONE {
            self.before[next] = place;
        }
    }

    fn run(mut self, steps_max: u64) -> Option<bool> {
        let mut state = self.model.begin();
        let mut placed = vec![0_u64; self.calls.len().div_ceil(64)];
        let (mut seen, mut order) = (HashSet::new(), Vec::new());
        let mut at = self.next[0];
        for _ in 0..steps_max {
            if self.next[0] == NONE {
                return Some(true);
            }
            let (who, is_answer) = self.events[at];
            let (word, bit) = (who / 64, 1 << (who % 64));
            if !is_answer {
                if let Some(after) = self.model.after(&state, &self.calls[who].step) {
                    placed[word] |= bit;
                    if seen.insert((placed.clone(), after.clone())) {
                        order.push((at, std::mem::replace(&mut state, after)));
                        self.unlink(at);
                        self.unlink(self.answers[who]);
                        at = self.next[0];
                        continue;
                    }
                    placed[word] &= !bit;
                }
                at = self.next[at];
                continue;
            }
            // This call returned before it was linearized, so backtrack.
            let Some((last, earlier)) = order.pop() else { return Some(false) };
            state = earlier;
            let who = self.events[last].0;
            placed[who / 64] &= !(1 << (who % 64));
            self.relink(self.answers[who]);
            self.relink(last);
            at = self.next[last];
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};
    use serde_json::json;

    use super::*;

    /// A register with read, write and compare-and-swap.
    struct Register;

    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    enum Step {
        Write(u8),
        Read(Option<u8>),
        Swap(u8, u8, Option<bool>),
    }

    impl Model for Register {
        type State = u8;
        type Step = Step;

        fn begin(&self) -> u8 {
            0
        }

        fn after(&self, state: &u8, step: &Step) -> Option<u8> {
            match *step {
                Step::Write(value) => Some(value),
                Step::Read(seen) => seen.is_none_or(|seen| seen == *state).then_some(*state),
                Step::Swap(from, to, done) => {
                    let does = from == *state;
                    done.is_none_or(|done| done == does).then_some(if does { to } else { *state })
                }
            }
        }
    }

    fn call(begin: u64, end: u64, step: Step) -> Call<Step> {
        Call { begin, end: (end > 0).then_some(end), step }
    }

    fn order(calls: &[Call<Step>]) -> Order {
        check(&Register, calls, 1_000_000)
    }

    use Step::{Read, Swap, Write};

    #[test]
    fn overlapping_calls_linearize_in_either_order() {
        let both = |seen| [call(1, 10, Write(1)), call(2, 9, Write(2)), call(11, 12, Read(Some(seen)))];
        assert_eq!([order(&both(1)), order(&both(2))], [Order::Exists, Order::Exists]);
        assert_eq!(order(&both(0)), Order::None(vec![2]));
    }

    #[test]
    fn stale_read_is_reported_with_its_failing_window() {
        let calls = [
            call(1, 2, Write(1)),
            call(3, 4, Read(Some(1))),
            call(5, 6, Write(2)),
            call(7, 20, Write(3)),
            call(8, 9, Read(Some(3))),
            call(10, 11, Read(Some(2))),
            call(30, 31, Read(Some(3))),
        ];
        assert_eq!(order(&calls), Order::None(vec![3, 4, 5]));
    }

    #[test]
    fn operation_with_an_unknown_outcome_may_take_effect_late_or_never() {
        let late = [call(1, 0, Write(5)), call(2, 3, Read(Some(0))), call(4, 5, Read(Some(5)))];
        assert_eq!(order(&late), Order::Exists);
        let undone = [call(1, 0, Write(5)), call(2, 3, Read(Some(5))), call(4, 5, Read(Some(0)))];
        assert_eq!(order(&undone), Order::None(vec![2]));
        let never = [call(1, 0, Swap(0, 1, None)), call(2, 3, Read(Some(0)))];
        assert_eq!(order(&never), Order::Exists);
    }

    #[test]
    fn search_returns_unknown_at_the_step_limit() {
        let writes = (0..40).map(|value| call(1, 1_000, Write(value)));
        let calls: Vec<_> = writes.chain([call(1_001, 1_002, Read(Some(200)))]).collect();
        assert_eq!(check(&Register, &calls, 10_000), Order::Unknown);
    }

    /// A brute-force search over all orders.
    fn brute_force(calls: &[Call<Step>], left: &mut Vec<usize>, state: u8) -> bool {
        if left.iter().all(|who| calls[*who].end.is_none()) {
            return true;
        }
        for place in 0..left.len() {
            let who = left[place];
            // Every call that returned before this one began must already be linearized.
            if left.iter().any(|other| calls[*other].end.is_some_and(|end| end < calls[who].begin)) {
                continue;
            }
            let Some(after) = Register.after(&state, &calls[who].step) else { continue };
            left.remove(place);
            let found = brute_force(calls, left, after);
            left.insert(place, who);
            if found {
                return true;
            }
        }
        false
    }

    /// Generates a random concurrent history of a register. About half of the histories get one corrupted read. The
    /// returned flag is true if no read was corrupted.
    fn answered(rng: &mut SmallRng) -> (Vec<Call<Step>>, bool) {
        let mut calls: Vec<(u64, Call<Step>)> = Vec::new();
        for _ in 0..rng.random_range(8..30) {
            let begin = rng.random_range(1..200);
            let length = rng.random_range(1..30);
            let end = if rng.random_ratio(1, 10) { 0 } else { begin + length };
            let [from, to] = [0; 2].map(|_: u8| rng.random_range(0..4));
            let step = [Write(to), Read(None), Swap(from, to, None)][rng.random_range(0..3)];
            calls.push((begin + rng.random_range(0..=length), call(begin, end, step)));
        }
        calls.sort_by_key(|(at, _)| *at);
        let mut state = 0;
        for (_, call) in &mut calls {
            let known = call.end.is_some();
            call.step = match call.step {
                Read(_) => Read(known.then_some(state)),
                Swap(from, to, _) => Swap(from, to, known.then_some(from == state)),
                write => write,
            };
            state = Register.after(&state, &call.step).unwrap();
        }
        let mut calls: Vec<_> = calls.into_iter().map(|(_, call)| call).collect();
        let reads =
            calls.iter_mut().filter_map(|call| if let Read(Some(seen)) = &mut call.step { Some(seen) } else { None });
        let wrong = reads.last().filter(|_| rng.random()).map(|seen| *seen = (*seen + 1) % 4);
        (calls, wrong.is_none())
    }

    /// Writes all histories to the file named by `ORBIT_HISTORIES`, so that `ci/parts/linear` can cross-check them.
    #[test]
    fn correct_register_histories_are_linearizable() {
        let (mut rng, mut lines) = (SmallRng::seed_from_u64(8), String::new());
        for _ in 0..2_000 {
            let (calls, true_answers) = answered(&mut rng);
            let exists = order(&calls) == Order::Exists;
            assert!(exists || !true_answers, "{calls:?}");
            let known = |answer: Option<u8>| answer.map_or(-1, i64::from);
            let row = |call: &Call<Step>| match call.step {
                Write(to) => json!([call.begin, call.end.unwrap_or(0), 0, 0, to, -1]),
                Read(seen) => json!([call.begin, call.end.unwrap_or(0), 1, 0, 0, known(seen)]),
                Swap(from, to, done) => {
                    json!([call.begin, call.end.unwrap_or(0), 2, from, to, known(done.map(u8::from))])
                }
            };
            let calls: Vec<_> = calls.iter().map(row).collect();
            lines += &format!("{}\n", json!({"exists": exists, "calls": calls}));
        }
        if let Some(file) = std::env::var_os("ORBIT_HISTORIES") {
            std::fs::write(file, lines).unwrap();
        }
    }

    #[test]
    fn search_agrees_with_brute_force() {
        let (mut rng, mut found) = (SmallRng::seed_from_u64(7), [0, 0]);
        for _ in 0..4_000 {
            let some = |rng: &mut SmallRng| {
                let begin = rng.random_range(1..20);
                let end = if rng.random_ratio(1, 6) { 0 } else { begin + rng.random_range(1..8) };
                let [from, to] = [0; 2].map(|_: u8| rng.random_range(0..3));
                let answer = end > 0;
                let step = match rng.random_range(0..3) {
                    0 => Write(to),
                    1 => Read(answer.then_some(to)),
                    _ => Swap(from, to, answer.then(|| rng.random())),
                };
                call(begin, end, step)
            };
            let calls: Vec<_> = (0..rng.random_range(1..7)).map(|_| some(&mut rng)).collect();
            let expected = brute_force(&calls, &mut (0..calls.len()).collect(), 0);
            let order = order(&calls);
            assert_eq!(order == Order::Exists, expected, "{calls:?}: {order:?}");
            found[usize::from(expected)] += 1;
        }
        assert!(found[0] > 500 && found[1] > 500, "{found:?}");
    }
}
