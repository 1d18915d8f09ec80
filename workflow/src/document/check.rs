//! Static checks of a document, one rule per file. A single pass reports all faults.
//!
//! Rules tolerate invalid input: each silently skips the faults that another rule reports.

pub(super) mod advice;
mod attributes;
pub(super) mod compensations;
pub(super) mod contracts;
pub(super) mod correlation;
pub(super) mod failures;
mod functions;
pub(super) mod graph;
pub(super) mod hyphens;
pub(super) mod ids;
mod ineffective;
pub(super) mod interpolation;
pub(super) mod ir_version;
pub(super) mod kinds;
pub(super) mod limits;
pub(super) mod literals;
pub(super) mod members;
pub(super) mod next_version;
pub(super) mod numbers;
mod progress;
mod replies;
mod saga;
pub(super) mod schemas;
pub(super) mod scope;
pub(super) mod shape;
pub(super) mod signals;
pub(super) mod tasks;
pub(super) mod types;
pub(super) mod uses;

use super::fault::{FAULTS_MAX, Fault, FaultCollector, Warning};
use super::marked::{Marked, SourcePosition, Tree};
use super::outline::Outline;
use crate::contract::CompileBudget;
use crate::expression::PatternBudget;
use crate::suggestion::nearest;

/// The faults and warnings found so far.
#[derive(Default)]
pub(super) struct Report {
    pub(super) faults: FaultCollector,
    pub(super) warnings: Vec<Warning>,
    /// Advice that `--deny-warnings` ignores. A new warning would fail documents that earlier releases accept.
    pub(super) notes: Vec<Warning>,
    /// True if the document has an `ir_version`, like a stored normal form. Its durations must then be numbers of ms.
    pub(super) is_normal_form: bool,
    /// The document's `check_formats`, if it is written.
    pub(super) checks_formats: Option<bool>,
    /// True while a schema is checked in which `id` is a keyword.
    pub(super) is_draft_4: bool,
    pub(super) patterns: PatternBudgets,
}

/// The remaining budgets for compiling literal regular expressions. All documents of a source share them.
#[derive(Clone, Copy, Default)]
pub(super) struct PatternBudgets {
    expressions: PatternBudget,
    /// The budget for strings without `${…}`, which are compiled only to check if they look like expressions.
    texts: PatternBudget,
    schemas: CompileBudget,
}

impl Report {
    pub(super) fn fault(&mut self, place: SourcePosition, path: impl Into<String>, message: impl Into<String>) {
        self.faults.push(Fault::new(place, path, message));
    }

    /// Reports an unknown name and suggests a similar known name. No suggestion is computed once the limit on reported
    /// faults is reached.
    pub(super) fn misnamed<'a>(
        &mut self,
        place: SourcePosition,
        path: &str,
        message: String,
        written: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) {
        let suggestion = if self.faults.len() < FAULTS_MAX { nearest(written, known) } else { None };
        self.faults.push(Fault::new(place, path, message).suggest(suggestion));
    }

    pub(super) fn warn(&mut self, place: SourcePosition, path: &str, message: String) {
        if !self.has_warned_enough() {
            self.warnings.push(Warning::new(place, path, message));
        }
    }

    pub(super) fn note(&mut self, place: SourcePosition, path: &str, message: impl Into<String>) {
        if self.notes.len() < FAULTS_MAX {
            self.notes.push(Warning::new(place, path, message));
        }
    }

    /// True if further warnings would be dropped, so rules can stop looking. A document with faults shows no warnings.
    pub(super) fn has_warned_enough(&self) -> bool {
        self.warnings.len() >= FAULTS_MAX || !self.faults.is_empty()
    }
}

/// A valid document, with the analysis that the normal form needs.
pub(super) struct CheckedDocument<'a> {
    pub(super) outline: Outline<'a>,
    pub(super) graph: graph::Graph,
    pub(super) ir_version: ir_version::IrVersion,
}

/// Checks one document. The result is valid only if no fault was reported.
pub(super) fn check<'a>(document: &'a Marked, report: &mut Report) -> Option<CheckedDocument<'a>> {
    report.is_normal_form = document.get("ir_version").is_some();
    report.checks_formats = document.get("check_formats").map(|flag| flag.tree == Tree::Boolean(true));
    shape::check(document, &super::grammar::DOCUMENT, "", report);
    let outline = Outline::of(document);
    if !limits::check(&outline, report) {
        return None;
    }
    ids::check(&outline, report);
    kinds::check(&outline, report);
    attributes::check(&outline, report);
    failures::check(&outline, report);
    next_version::check(&outline, report);
    compensations::check(&outline, report);
    contracts::check(document, report);
    tasks::check(&outline, report);
    signals::check(&outline, report);
    correlation::check(&outline, report);
    functions::check(&outline, report);
    let ir_version = ir_version::check(&outline, report);
    let json = document.to_json();
    let shapes = types::Shapes::default();
    numbers::check(&outline, &json, &shapes, report);
    let mut uses = uses::check(&outline, &json, shapes, report);
    replies::check(&outline, &mut uses, report);
    let graph = graph::check(&outline, &uses, report);
    advice::check(&outline, &uses, report);
    ineffective::check(&outline, report);
    attributes::check_order(&outline, &graph, report);
    saga::check(document, &outline, &graph, report);
    Some(CheckedDocument { outline, graph, ir_version })
}
