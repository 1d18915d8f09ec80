//! The record of a fault-injection run, and its report as one self-contained HTML page.

mod record;

pub use record::{CheckerResult, FaultWindow, LeaderSample, Probe, Run, Span, Verdict, Violation};

/// Renders the report as an HTML page that needs no other file and no network.
#[must_use]
pub fn render(run: &Run) -> String {
    let (seed, verdict) = (run.seed, run.verdict);
    format!("<!doctype html>\n<title>Orbit chaos run {seed}</title>\n<p>Verdict: {verdict}</p>\n")
}
