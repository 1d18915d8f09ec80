//! The record of a fault-injection run, and its report as one self-contained HTML page.
//!
//! - `record`: the types of `run.json`
//! - `page`: the sections of the report; `failing_window`: the shortest time that contains a violation
//! - `plot`: faults, latency, throughput and leaders on one time axis
//! - `statistics`, `markup`: counts and percentiles; escaping, tables and units
//!
//! The page has no scripts and loads nothing. Its size does not depend on the length of the run: plots draw each pixel
//! once, and tables and texts are truncated with a note. `run.json` keeps everything.

mod failing_window;
mod markup;
mod page;
mod plot;
mod record;
mod statistics;
#[cfg(test)]
mod tests;

pub use record::{CheckerResult, FaultWindow, LeaderSample, Probe, Run, Span, Verdict, Violation};

/// Renders the report as an HTML page that needs no other file and no network.
#[must_use]
pub fn render(run: &Run) -> String {
    page::render(run)
}

/// Renders the report's main plot as an SVG document.
#[must_use]
pub fn render_plot(run: &Run) -> String {
    plot::render(run, Span::new(0, run.end_ns()), None)
}
