//! The released entry points of workflow tests.

use std::sync::Arc;

use super::loaded;
use crate::case::{Case, Checks, Report};
use crate::definition::Definition;
use crate::document::Faults;
use crate::working::{parse_cases, run_case};

/// Parses a test file, and checks its names against `definitions`.
///
/// # Errors
/// Those of [`parse`](crate::case::parse), and each unknown name with its position.
pub fn parse_for(source: &str, definitions: &[Arc<Definition>]) -> Result<Vec<Case>, Faults> {
    parse_cases(source, &Vec::from_iter(definitions.iter().cloned().map(loaded)))
}

/// Runs one test case. A case that names no workflow runs the first of `definitions`.
#[must_use]
pub fn run(case: &Case, definitions: &[Arc<Definition>], checks: Checks) -> Report {
    run_case(case, &Vec::from_iter(definitions.iter().cloned().map(loaded)), checks)
}
