//! Decides which redrives and reruns need an operator's consent.

use super::RecoveryReport;

impl RecoveryReport {
    /// True if the command may repeat finished work, or could not be previewed.
    pub(crate) fn needs_consent(&self) -> bool {
        !self.repeats.is_empty()
    }
}
