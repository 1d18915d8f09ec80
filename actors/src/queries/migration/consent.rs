//! Decides which redrives and reruns need an operator's consent.

use super::RecoveryReport;

impl RecoveryReport {
    /// True if the command harms earlier work even if it succeeds, could do so by failing, or could not be previewed.
    pub(crate) fn needs_consent(&self) -> bool {
        !self.if_succeeds.is_empty() || self.has_harmful_failure
    }
}
