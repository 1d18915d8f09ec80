//! What the replicas of a group say of themselves while they run: one leader a term (I1), what is committed stays and
//! is the same everywhere (I3), nothing goes back (I4), and the marks in a log are in their order (I5).

use std::collections::BTreeMap;

use crate::{Fault, Faults};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::Place;

/// The term and index of an entry.
pub type LogPosition = (u64, u64);

/// Where a replica stands at a moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Replica {
    /// The number of its node. A node that lost its disk has a new one.
    pub node: u64,
    /// Which start of the node: its marks are in memory, and may begin again lower.
    pub start: u64,
    /// The number of its group.
    pub group: u16,
    /// The term.
    pub term: u64,
    /// Whether it says that it leads.
    pub leads: bool,
    /// The index of its last entry.
    pub last: Option<u64>,
    /// The last entry that is committed, as far as it was told: perhaps before it has the entry itself, and anew by
    /// each leader.
    pub committed: Option<LogPosition>,
    /// The last one that it has applied.
    pub applied: Option<LogPosition>,
    /// The last one in its snapshot.
    pub snapshot: Option<LogPosition>,
    /// The last one that it has removed from its log.
    pub purged: Option<LogPosition>,
}

/// All that was seen of the replicas of a cluster. It grows with the committed entries that it meets.
#[derive(Debug, Default)]
pub struct Watch {
    /// Who led, by group and term.
    leaders: BTreeMap<(u16, u64), u64>,
    /// In which term an entry was appended, by group and index.
    committed: BTreeMap<(u16, u64), u64>,
    /// What each replica said last, by group and node.
    before: BTreeMap<(u16, u64), Replica>,
    /// What must not be.
    pub faults: Vec<Fault>,
}

impl Watch {
    /// Holds what a replica says against all that was said before.
    pub fn look(&mut self, now: Replica) {
        let whose = format!("group {} on node {}", now.group, now.node);
        let mut faults = Faults::of(&whose);
        if now.leads {
            let leader = *self.leaders.entry((now.group, now.term)).or_insert(now.node);
            if leader != now.node {
                faults.add("I1", format!("it leads in term {}, and so did node {leader}", now.term));
            }
        }
        for (term, index) in [now.committed, now.applied, now.snapshot, now.purged].into_iter().flatten() {
            let known = *self.committed.entry((now.group, index)).or_insert(term);
            if known != term {
                faults.add("I3", format!("entry {index} is of term {term}, and was committed as one of term {known}"));
            }
        }
        if let Some(before) = self.before.get(&(now.group, now.node)) {
            goes_on(before, &now, &mut faults);
        }
        in_order(&now, &mut faults);
        self.faults.extend(faults.found());
        self.before.insert((now.group, now.node), now);
    }
}

fn goes_on(before: &Replica, now: &Replica, faults: &mut Faults<'_>) {
    if now.term < before.term {
        faults.add("I4", format!("its term was {} and is {}", before.term, now.term));
    }
    let marks = |of: &Replica| [of.applied, of.snapshot, of.purged];
    if now.start == before.start && marks(now).iter().zip(marks(before)).any(|(now, before)| *now < before) {
        faults.add("I4", format!("it went back: {before:?}, then {now:?}"));
    }
}

fn in_order(now: &Replica, faults: &mut Faults<'_>) {
    let index = |place: Option<LogPosition>| place.map(|(_, index)| index);
    let marks = [index(now.purged), index(now.snapshot), index(now.applied), now.last];
    if !marks.is_sorted() {
        faults.add("I5", format!("purged, snapshot, applied and last are {marks:?}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::written::broken;

    fn replica(node: u64, index: u64) -> Replica {
        let place = Some((2, index));
        Replica {
            node,
            start: 1,
            group: 1,
            term: 2,
            last: Some(9),
            committed: place,
            applied: place,
            ..Replica::default()
        }
    }

    fn seen(replicas: impl IntoIterator<Item = Replica>) -> Vec<&'static str> {
        let mut watch = Watch::default();
        replicas.into_iter().for_each(|replica| watch.look(replica));
        broken(&watch.faults)
    }

    #[test]
    fn a_cluster_that_goes_on_is_good() {
        let leads = Replica { leads: true, ..replica(1, 4) };
        let next = Replica { leads: true, term: 3, ..replica(2, 5) };
        let started = Replica { start: 2, ..replica(1, 3) };
        assert_eq!(seen([leads, replica(2, 3), next, started]), Vec::<&str>::new());
    }

    #[test]
    fn each_broken_rule_is_found() {
        let leads = |node| Replica { leads: true, ..replica(node, 4) };
        assert_eq!(seen([leads(1), leads(2)]), ["I1"]);
        let other = Replica { committed: Some((1, 4)), applied: None, ..replica(2, 4) };
        assert_eq!(seen([replica(1, 4), other]), ["I3"]);
        assert_eq!(seen([replica(1, 4), replica(1, 3)]), ["I4"]);
        assert_eq!(seen([replica(1, 4), Replica { start: 2, term: 1, ..replica(1, 4) }]), ["I4"]);
        assert_eq!(seen([Replica { last: Some(3), ..replica(1, 4) }]), ["I5"]);
    }
}
