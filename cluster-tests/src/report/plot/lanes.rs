//! The fault and leader panels: one lane of coloured intervals per nemesis or shard.

use std::collections::{BTreeMap, BTreeSet};

use super::canvas::{CHAR_WIDTH, Canvas, INK, RED, Symbol, WIDTH, rectangle_path, runs};
use crate::report::{FaultWindow, LeaderSample, Run, Span};

const LANE_HEIGHT: usize = 17;
const LANES_MAX: usize = 33;
const NODE_COLOURS: [&str; 10] =
    ["#8ec1ea", "#f6c177", "#97d3a5", "#c7aee6", "#f2a7b8", "#7fd3d0", "#d9d47a", "#c9ab94", "#a9b4f5", "#c2e69a"];
const OTHER_NODE: Style<'static> = Style { colour: "#aab2bc", label: "" };
const NO_LEADER: Style<'static> = Style { colour: INK, label: "" };
const CONFIRMED: &str = "#a7b3c4";
const UNCONFIRMED: &str = "#f0b429";

/// The colour of an interval, and the text inside it if there is room.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Style<'a> {
    colour: &'static str,
    label: &'a str,
}

/// A named row with a style for each pixel column.
#[derive(Debug)]
struct Lane<'a> {
    name: &'a str,
    columns: Vec<Option<Style<'a>>>,
}

impl<'a> Lane<'a> {
    /// Creates a lane. Where intervals overlap, the later one is drawn.
    fn new(canvas: &Canvas, name: &'a str, intervals: impl IntoIterator<Item = (Span, Style<'a>)>) -> Self {
        let mut columns = vec![None; WIDTH];
        for (span, style) in intervals {
            columns[canvas.columns(span)].fill(Some(style));
        }
        Self { name, columns }
    }
}

pub(super) fn faults(canvas: &mut Canvas, faults: &[FaultWindow]) {
    let targets: Vec<_> = faults.iter().map(|fault| fault.targets.join(" ")).collect();
    let mut by_nemesis: BTreeMap<&str, Vec<(Span, Style<'_>)>> = BTreeMap::new();
    for (fault, label) in faults.iter().zip(&targets).filter(|(fault, _)| fault.span.overlaps(canvas.view)) {
        let colour = if fault.probe.confirmed { CONFIRMED } else { UNCONFIRMED };
        by_nemesis.entry(&fault.nemesis).or_default().push((fault.span, Style { colour, label }));
    }
    let mut nemeses: Vec<_> = by_nemesis.into_iter().collect();
    nemeses.sort_by_cached_key(|(_, intervals)| intervals.iter().map(|(span, _)| span.start_ns).min());
    let total = nemeses.len();
    let lanes = nemeses.into_iter().take(LANES_MAX).map(|(name, intervals)| Lane::new(canvas, name, intervals));
    let lanes: Vec<_> = lanes.collect();

    let mut legend = vec![(Symbol::Square(CONFIRMED), "confirmed by probe")];
    if faults.iter().any(|fault| !fault.probe.confirmed) {
        legend.push((Symbol::Square(UNCONFIRMED), "unconfirmed"));
    }
    if canvas.has_failure() {
        legend.push((Symbol::Line(RED), "shortest failing window"));
    }
    draw(canvas, "Faults", &legend, &lanes, total);
}

pub(super) fn leaders(canvas: &mut Canvas, run: &Run) {
    // Sorting by length first puts `shard 2` before `shard 10`.
    let mut shards: BTreeMap<(bool, usize, &str), Vec<&LeaderSample>> = BTreeMap::new();
    for sample in &run.leaders {
        let is_numbered = sample.shard.ends_with(|c: char| c.is_ascii_digit());
        shards.entry((is_numbered, sample.shard.len(), &sample.shard)).or_default().push(sample);
    }
    let leaders: BTreeSet<_> = run.leaders.iter().filter_map(|sample| sample.leader.as_deref()).collect();
    let unlisted = leaders.into_iter().filter(|leader| !run.nodes.iter().any(|node| node == leader));
    let nodes = run.nodes.iter().map(String::as_str).chain(unlisted);
    let styles: Vec<_> = nodes.zip(NODE_COLOURS).map(|(label, colour)| Style { colour, label }).collect();
    let style = |leader: &str| styles.iter().find(|style| style.label == leader).copied().unwrap_or(OTHER_NODE);

    let mut lanes = Vec::new();
    for ((.., name), samples) in shards.iter_mut().take(LANES_MAX) {
        samples.sort_by_key(|sample| sample.time_ns);
        let ends = samples.iter().skip(1).map(|next| next.time_ns).chain([u64::MAX]);
        let intervals = samples.iter().zip(ends).map(|(sample, end_ns)| {
            (Span::new(sample.time_ns, end_ns), sample.leader.as_deref().map_or(NO_LEADER, style))
        });
        let mut intervals: Vec<_> = intervals.collect();
        // Paint leaderless intervals last, so that an election shorter than a pixel stays visible.
        intervals.sort_by_key(|(_, style)| *style == NO_LEADER);
        lanes.push(Lane::new(canvas, name, intervals));
    }
    let mut legend: Vec<_> = styles.iter().map(|style| (Symbol::Square(style.colour), style.label)).collect();
    if lanes.iter().any(|lane| lane.columns.contains(&Some(OTHER_NODE))) {
        legend.push((Symbol::Square(OTHER_NODE.colour), "another node"));
    }
    legend.push((Symbol::Square(NO_LEADER.colour), "no leader"));
    draw(canvas, "Leaders", &legend, &lanes, shards.len());
}

/// Draws a panel of `lanes`. `total` is the number of lanes before the list was truncated.
fn draw(canvas: &mut Canvas, title: &str, legend: &[(Symbol, &str)], lanes: &[Lane<'_>], total: usize) {
    let title = if total > lanes.len() { format!("{title} ({} of {total})", lanes.len()) } else { title.to_owned() };
    let panel = canvas.panel(&title, legend, lanes.len().max(1) * LANE_HEIGHT + 3);
    if lanes.is_empty() {
        canvas.label(panel.top + panel.height / 2, "none");
    }
    for (index, lane) in lanes.iter().enumerate() {
        let (top, height) = (panel.top + 3 + index * LANE_HEIGHT, LANE_HEIGHT - 3);
        canvas.label(top + height / 2, lane.name);
        let intervals = || runs(&lane.columns).filter_map(|(columns, style)| Some((columns, style?)));
        let mut paths: BTreeMap<&str, String> = BTreeMap::new();
        for (columns, style) in intervals() {
            *paths.entry(style.colour).or_default() += &rectangle_path(columns, top, height);
        }
        for (colour, path) in paths {
            canvas.path(&path, &format!("fill=\"{colour}\""));
        }
        for (columns, Style { label, .. }) in intervals() {
            if !label.is_empty() && columns.len() >= 12 + CHAR_WIDTH * label.chars().count() {
                canvas.text(columns.start + 4, top + 11, "font-size=\"10\"", label);
            }
        }
    }
    canvas.outline_failure(panel);
}
