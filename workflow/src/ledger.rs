//! The effect ledger: what a run has done to the outside world, and what of that needs an operator.
//!
//! It is a fold over the history and the [`Note`]s beside it, with a row per idempotency key and per signal. It needs
//! no payloads and no rules version. Every report on effects reads it, so they cannot disagree.
//!
//! - `note`: late results and settlements, which record no event
//! - `scopes`: which blocks and steps are open, closing or given up
//! - `fold`: the fold itself; `effects`, `signals`: the states and open items that follow from it
//! - `collected`: the signals that a function keeps although their block was stopped
//! - `trigger`: the events after which a run may have an open item

mod collected;
mod effects;
mod fold;
mod note;
mod scopes;
mod signals;
mod trigger;

use std::collections::{BTreeSet, HashSet};

pub use fold::LedgerFold;
pub use note::{Note, Resolution, is_failure_settled, stored_notes};
pub(crate) use signals::REDELIVERED;
pub use trigger::may_open_item;

use crate::event::Seq;
use crate::key::{self, Key};

/// The effects, signals and items of one run, each in the order of their first event.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ledger {
    /// One row per idempotency key.
    pub effects: Vec<EffectRow>,
    /// One row per signal that the run has not passed on to the next run.
    pub signals: Vec<SignalRow>,
    /// The open items, and those that were closed by hand or handed over.
    pub items: Vec<Item>,
    /// True if an item may open when a closing ends, without any [trigger](may_open_item).
    pub is_pending: bool,
}

/// A request to the outside world.
#[derive(Clone, Debug, PartialEq)]
pub struct EffectRow {
    /// The unit that made it.
    pub unit: Key,
    /// Its idempotency key.
    pub idempotency_key: String,
    /// Its receiver.
    pub receiver: Receiver,
    /// Its state.
    pub state: EffectState,
    /// True if it took effect or may have, and no compensation has undone it.
    pub may_be_in_force: bool,
    /// True if a failure of the run would compensate it, given a compensation.
    pub is_in_rollback: bool,
    /// True if an operator has supplied its result.
    pub is_resolved_by_hand: bool,
    /// The unit or block whose compensation became due for it.
    pub compensated_as: Option<Key>,
    /// The execution that owns it now.
    pub owner: Option<String>,
    /// The time of its last event, ms.
    pub updated_at_ms: u64,
}

/// The receiver of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Receiver {
    /// A worker of this task.
    Task(String),
    /// The children that its attempts have started, oldest first.
    Children(Vec<String>),
    /// The execution that gets a signal.
    Signal(String),
    /// None, because a rerun has kept the result from its origin.
    Kept,
}

impl Receiver {
    fn children(&self) -> &[String] {
        if let Self::Children(ids) = self { ids } else { &[] }
    }
}

macro_rules! named {
    ($($(#[$doc:meta])* $name:ident { $($(#[$word_doc:meta])* $variant:ident = $text:literal,)* })*) => { $(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name { $($(#[$word_doc])* $variant,)* }

        impl $name {
            /// The name in the API.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }
        }
    )* };
}

named! {
    /// The state of a request.
    EffectState {
        /// It has not left Orbit.
        NotSent = "not_sent",
        /// Its receiver has said that it had no effect.
        Refused = "refused",
        /// It has no result yet, or one that leaves the outcome unknown.
        InDoubt = "in_doubt",
        /// It has succeeded.
        InEffect = "in_effect",
        /// Its compensation has succeeded.
        Undone = "undone",
        /// Its compensation has failed, or was abandoned.
        UndoFailed = "undo_failed",
        /// An end handler with effects ran after it, which may have been a refund.
        PossiblyUndone = "possibly_undone",
        /// A rerun or a parent's compensation owns it now.
        HandedOver = "handed_over",
    }

    /// The state of an acknowledged signal.
    SignalState {
        /// No wait or handler has taken it.
        Buffered = "buffered",
        /// Its handler, or a block around its wait, has not finished.
        Taken = "taken",
        /// Its handler, or its wait and every block around it, has succeeded.
        Handled = "handled",
        /// One of those has failed or was stopped.
        Dropped = "dropped",
    }

    /// The reason why an operator must look at a run.
    ItemKind {
        /// The run went on or ended without a request that took effect or may have.
        Doubt = "doubt",
        /// A compensation or an end handler failed, or a forced cancel abandoned a compensation.
        FailedUndo = "failed_undo",
        /// A success arrived after its compensation was sent.
        LateSuccess = "late_success",
        /// The run went on without a signal that it had taken or passed over.
        DroppedSignal = "dropped_signal",
        /// Signals may repeat those of a lost cluster, and their steps may have other keys than there.
        RepeatedSignal = "repeated_signal",
        /// A rerun was cancelled, and nothing has taken its place.
        CancelledRerun = "cancelled_rerun",
        /// The run has failed or timed out. An operator can settle this too, but it says nothing about effects.
        Failure = "failure",
    }
}

/// An acknowledged signal.
#[derive(Clone, Debug, PartialEq)]
pub struct SignalRow {
    /// The sequence number of its `SignalReceived`.
    pub seq: Seq,
    /// The signal's name.
    pub name: String,
    /// Its state.
    pub state: SignalState,
    /// The wait or event handler that has taken it.
    pub receiver: Option<Key>,
    /// The time of its arrival, ms.
    pub received_at_ms: u64,
}

/// A fact that needs an operator until it has a resolution.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// The kind.
    pub kind: ItemKind,
    /// The unit or block, or the wait or handler that took the signal. It is the root for a failure.
    pub unit: Key,
    /// For a dropped signal, the outermost block or handler around `unit` that was stopped. Otherwise `unit`.
    pub scope: Key,
    /// The sequence number of a dropped signal.
    pub signal: Option<Seq>,
    /// One sentence without payloads.
    pub message: String,
    /// The time at which it arose, ms.
    pub since_ms: u64,
    /// Changes whenever there is news about it, which a settlement from before does not cover.
    pub revision: u64,
    /// `None` while it is open.
    pub resolution: Option<Resolution>,
}

/// The units of a run that another execution has taken over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handover {
    /// The execution's id.
    pub to: String,
    /// The units whose results it has kept.
    pub units: BTreeSet<Key>,
    /// True if it is the origin of a cancelled rerun, and takes back all work that the rerun has kept.
    pub is_release: bool,
}

impl Item {
    /// The id that is unique within the execution, such as `1/failed_undo:charge` in run 1.
    #[must_use]
    pub fn id(&self, run: u32) -> String {
        format!("{run}/{}", self.name())
    }

    /// The name that is unique within the run, such as `failed_undo:charge`.
    #[must_use]
    pub fn name(&self) -> String {
        match (self.kind, self.signal) {
            (ItemKind::Failure | ItemKind::CancelledRerun | ItemKind::RepeatedSignal, _) => self.kind.name().to_owned(),
            (kind, Some(seq)) => format!("{}:{seq}", kind.name()),
            (kind, None) => format!("{}:{}", kind.name(), &*self.unit),
        }
    }
}

impl Ledger {
    /// The items about effects and signals that have no resolution.
    pub fn open_items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(|item| item.resolution.is_none() && item.kind != ItemKind::Failure)
    }

    /// The effects that an operator may have undone, each with the unit or block whose compensation was settled.
    pub(crate) fn undone_by_hand(&self) -> impl Iterator<Item = (&EffectRow, &str)> {
        let is_settled = |item: &&Item| matches!(item.resolution, Some(Resolution::Settled { .. }));
        let undos = self.items.iter().filter(|item| item.kind == ItemKind::FailedUndo);
        let scopes: HashSet<&str> = undos.filter(is_settled).map(|item| &*item.unit).collect();
        let in_force = self.effects.iter().filter(|row| row.may_be_in_force);
        in_force.filter_map(move |row| Some((row, key::chain(&row.unit).find(|scope| scopes.contains(scope))?)))
    }

    /// True for a cancelled rerun that has no effect of its own in force or in doubt, and has undone no work that it
    /// kept. Its origin is then as it was.
    #[must_use]
    pub fn releases_origin(&self) -> bool {
        self.open_items().any(|item| item.kind == ItemKind::CancelledRerun)
            && self.undone_by_hand().next().is_none()
            && self.effects.iter().all(|row| match row.receiver {
                Receiver::Kept => !row.may_be_undone(),
                // Only a child's own ledger tells what it has left behind.
                Receiver::Children(_) => false,
                Receiver::Task(_) | Receiver::Signal(_) => !row.may_be_in_force || key::is_undo(&row.unit),
            })
    }
}
