//! Patterns with look-ahead and look-behind.
//!
//! An empty group marks the place of each look-around. A thread passes that group only if a separate scan from its
//! position has the required result. All scans share one budget.

use std::collections::BTreeMap;
use std::ops::Range;

use regex_automata::PatternID;

use super::nfa::{Goal, Scan, Scratch};
use super::{OverBudget, Pattern, charge};
use crate::collect::CollectTree;

/// The cost of allocating the memory of a scan, besides one unit per state.
const SCRATCH_COST: u64 = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Ahead,
    Behind,
}

/// One look-around. Its body is a text or a compiled pattern.
#[derive(Debug)]
pub(crate) struct Guard<Body> {
    pub(crate) direction: Direction,
    pub(crate) must_match: bool,
    pub(crate) body: Body,
}

/// A pattern with its look-arounds.
#[derive(Debug)]
pub(crate) struct GuardedPattern {
    outer: Pattern,
    /// The look-arounds, by the first capture slot of their groups.
    guards: BTreeMap<usize, Guard<GuardedPattern>>,
}

impl GuardedPattern {
    /// Attaches look-arounds to the named groups of `outer`. A group that is repeated zero times does not exist.
    pub(crate) fn new(outer: Pattern, guards: Vec<(String, Guard<Self>)>) -> Self {
        let groups = outer.0.forward.group_info();
        let slot = |name: &str| groups.slot(PatternID::ZERO, groups.to_index(PatternID::ZERO, name)?);
        let guards = guards.into_iter().filter_map(|(name, guard)| Some((slot(&name)?, guard))).collect_tree();
        Self { outer, guards }
    }

    /// The outer pattern and the bodies at every depth.
    pub(crate) fn parts(&self) -> Vec<&Pattern> {
        self.guards.values().flat_map(|guard| guard.body.parts()).chain([&self.outer]).collect()
    }

    /// True if the pattern matches anywhere in the text.
    pub(crate) fn is_match(&self, text: &str, budget: &mut u64) -> Result<bool, OverBudget> {
        self.scan(Goal::AnyEnd, text, 0..text.len(), budget)
    }

    /// True if a thread at `at` may pass a capture slot.
    pub(super) fn admits(&self, slot: usize, text: &str, at: usize, budget: &mut u64) -> Result<bool, OverBudget> {
        let Some(guard) = self.guards.get(&slot) else { return Ok(true) };
        let (goal, span) = match guard.direction {
            Direction::Ahead => (Goal::Prefix, at..text.len()),
            Direction::Behind => (Goal::Start, 0..at),
        };
        Ok(text.is_char_boundary(at) && guard.body.scan(goal, text, span, budget)? == guard.must_match)
    }

    fn scan(&self, goal: Goal, text: &str, span: Range<usize>, budget: &mut u64) -> Result<bool, OverBudget> {
        let mut scan = Scan::new(&self.outer, goal, text, span);
        scan.guarded = Some(self);
        charge(budget, SCRATCH_COST + scan.nfa.states().len() as u64)?;
        Ok(Scratch::default().simulate(&scan, (), budget)?.is_some())
    }
}
