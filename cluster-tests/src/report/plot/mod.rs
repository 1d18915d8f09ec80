//! One SVG with four panels on a shared time axis: faults, latency, throughput and leaders.
//!
//! `canvas` has the geometry and the drawing primitives. `lanes` draws intervals, and `charts` draws operations.

mod canvas;
mod charts;
mod lanes;

use canvas::Canvas;

use super::{Run, Span};

/// Plots the part of the run in `view`, and outlines `failing`.
pub(super) fn render(run: &Run, view: Span, failing: Option<Span>) -> String {
    let mut canvas = Canvas::new(view, run.faults.iter().map(|fault| fault.span), failing);
    lanes::faults(&mut canvas, &run.faults);
    charts::latency(&mut canvas, &run.operations);
    charts::throughput(&mut canvas, &run.operations);
    lanes::leaders(&mut canvas, run);
    canvas.finish()
}
