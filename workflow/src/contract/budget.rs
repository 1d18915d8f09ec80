//! The limits of one validation. They count work, not time, so every node and every replay reaches the same verdict.

use crate::value::payload::PAYLOAD_BYTES_MAX;

/// Maximum nesting of applied subschemas. It bounds the stack.
pub(super) const NESTING_MAX: usize = 50_000;

/// Fuzzing builds are about this many times slower, so all budgets are divided by this factor. The fuzzer then times
/// out only on work that no budget counts.
#[allow(unexpected_cfgs, reason = "cargo-fuzz sets it")]
pub(super) const SLOWDOWN: u64 = if cfg!(fuzzing) { 20 } else { 1 };

/// The budget within a backtest or a preview that was stopped.
const STEPS_AFTER_STOP: u64 = 10_000;

/// Bytes of text that can be compared or copied for one budget step.
const BYTES_PER_STEP: usize = 64;

/// The limits of one validation, or of filling in the defaults of one payload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Maximum number of validation steps. A validation step applies one keyword to one value, or visits one property
    /// or element.
    pub(super) steps: u64,
    /// Maximum total work of all pattern matches, in the units of [`crate::pattern`].
    pub(super) pattern_work: u64,
    /// Maximum size of a payload after its defaults are filled in.
    pub(super) filled_bytes: usize,
}

impl Limits {
    pub(crate) const CURRENT: Self =
        Self { steps: 50_000_000 / SLOWDOWN, pattern_work: 500_000_000 / SLOWDOWN, filled_bytes: PAYLOAD_BYTES_MAX };

    /// The limits for replaying histories from releases before 0.8.0. In those releases, only the size of a Raft log
    /// entry limited validation.
    pub(crate) const BEFORE_0_8_0: Self =
        Self { steps: Self::CURRENT.steps * 20, pattern_work: Self::CURRENT.pattern_work * 100, filled_bytes: 8 << 20 };
}

/// A limit that was exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exceeded {
    Steps,
    Nesting,
    PatternWork,
    FilledBytes,
}

impl Exceeded {
    /// The error message. Do not reword it: histories record it.
    pub(super) fn message(self) -> String {
        match self {
            Self::Steps => format!(
                "too costly: validation takes more than {} steps; simplify the schema or send less data",
                Limits::CURRENT.steps
            ),
            Self::Nesting => format!(
                "too costly: validation nests more than {NESTING_MAX} subschemas; shorten the chains of references"
            ),
            Self::PatternWork => "too costly: matching the schema's patterns takes too much work; simplify them or \
                                  send shorter strings"
                .to_owned(),
            Self::FilledBytes => {
                format!("with the schema's defaults filled in, the payload exceeds {PAYLOAD_BYTES_MAX} bytes")
            }
        }
    }
}

/// The remaining budget of a validation: its unspent steps and its current nesting depth.
pub(super) struct Budget {
    steps: u64,
    nesting: usize,
}

impl Budget {
    pub(super) fn new(limits: Limits) -> Self {
        Self { steps: if crate::stop::is_stopped() { STEPS_AFTER_STOP } else { limits.steps }, nesting: 0 }
    }

    pub(super) fn steps_left(&self) -> u64 {
        self.steps
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Exceeded> {
        self.steps = self.steps.checked_sub(steps as u64).ok_or(Exceeded::Steps)?;
        Ok(())
    }

    /// Charges the cost of comparing or copying `text`.
    pub(super) fn spend_on(&mut self, text: &str) -> Result<(), Exceeded> {
        self.spend(text_steps(text))
    }

    /// Charges for subschemas without entering them. Returns false, and charges nothing, if they exceed a limit.
    pub(super) fn spend_on_subschemas(&mut self, steps: usize) -> bool {
        self.nesting < NESTING_MAX && self.spend(steps).is_ok()
    }

    /// Enters a subschema. [`leave`](Self::leave) must follow, unless a limit is exceeded.
    pub(super) fn enter(&mut self) -> Result<(), Exceeded> {
        self.nesting += 1;
        if self.nesting > NESTING_MAX { Err(Exceeded::Nesting) } else { self.spend(1) }
    }

    pub(super) fn leave(&mut self) {
        self.nesting -= 1;
    }
}

/// The cost of comparing or copying `text`, in budget steps.
pub(super) fn text_steps(text: &str) -> usize {
    1 + text.len() / BYTES_PER_STEP
}
