//! The result of exploring a document, as data and as text.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::case::parse;
use crate::case::report::Difference;
use crate::collect::CollectTree;

/// The result for one document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Exploration {
    /// Maximum deviations per run.
    pub depth: usize,
    /// The selected cases.
    pub cases: Vec<ExploredCase>,
    /// The errors, then the notes.
    pub findings: Vec<Finding>,
    /// The things that the search did not try.
    pub not_covered: Vec<String>,
    /// The text of the explored case, if it is not from the test file.
    #[serde(skip)]
    pub(super) default_case: Option<String>,
}

/// The extent of the search from one case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExploredCase {
    /// The case's name.
    pub name: String,
    /// The number of runs.
    pub runs: usize,
    /// The first depth that the run limit left incomplete.
    pub stopped_at_depth: Option<usize>,
    /// The reason why the case cannot be explored.
    pub error: Option<String>,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingLevel {
    /// It fails the command.
    Error,
    /// It is only advice.
    Note,
}

/// A problem, with its smallest counterexample.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The severity.
    pub level: FindingLevel,
    /// The name of a built-in check, or `invariant`.
    pub check: &'static str,
    /// The name of the invariant.
    pub invariant: Option<String>,
    /// The workflow in which a built-in check failed.
    pub workflow: Option<String>,
    /// The step at fault. For an invariant, the step or signal of the last deviation.
    pub step: Option<String>,
    /// The problem, in one sentence.
    pub message: String,
    /// The usual repair.
    pub help: Option<String>,
    /// The name of the case that was varied.
    pub case: Option<String>,
    /// The changes to that case.
    pub deviations: Vec<String>,
    /// The last events of the run, without routine ones.
    pub events: Vec<String>,
    /// For an error, a case in YAML that fails in `orbit test`.
    pub test_case: Option<String>,
}

impl ExploredCase {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), runs: 0, stopped_at_depth: None, error: None }
    }
}

impl Finding {
    pub(super) fn new(level: FindingLevel, check: &'static str, message: String) -> Self {
        Self {
            level,
            check,
            invariant: None,
            workflow: None,
            step: None,
            message,
            help: None,
            case: None,
            deviations: Vec::new(),
            events: Vec::new(),
            test_case: None,
        }
    }

    /// True if this is the error that a test case reports as `difference`.
    pub(super) fn explains(&self, difference: &Difference) -> bool {
        self.level == FindingLevel::Error
            && match &self.invariant {
                Some(name) => difference.what == format!("invariant {name:?}"),
                None => difference.what == self.check && difference.came.ends_with(&self.message),
            }
    }

    /// The text for people. The lines are not escaped.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let level = if self.level == FindingLevel::Error { "error" } else { "note" };
        let mut lines = vec![format!("{level}[{}]: {}", self.check, self.message)];
        let unchanged = ["nothing deviates: the case itself shows this".to_owned()];
        let is_unchanged = self.case.is_some() && self.deviations.is_empty();
        let fields = [
            ("case", self.case.as_slice()),
            ("but", if is_unchanged { &unchanged } else { &self.deviations }),
            ("events", &self.events),
            ("help", self.help.as_slice()),
        ];
        for (label, values) in fields {
            let labels = [label].into_iter().chain(std::iter::repeat(""));
            lines.extend(labels.zip(values).map(|(label, value)| format!("  {label:<8}{value}")));
        }
        if let Some(text) = &self.test_case {
            lines.push(String::new());
            lines.extend(text.lines().map(str::to_owned));
        }
        lines
    }
}

impl Exploration {
    /// The findings that fail the command.
    pub fn errors(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.level == FindingLevel::Error)
    }

    /// The number of runs of all cases.
    #[must_use]
    pub fn runs(&self) -> usize {
        self.cases.iter().map(|case| case.runs).sum()
    }

    /// The number of errors and of cases that cannot be explored.
    #[must_use]
    pub fn failures(&self) -> usize {
        self.errors().count() + self.cases.iter().filter(|case| case.error.is_some()).count()
    }

    /// The text for people. The lines are not escaped.
    #[must_use]
    pub fn lines(&self, file: &str) -> Vec<String> {
        let (word, errors) = (if self.failures() == 0 { "ok  " } else { "FAIL" }, counted(self.failures(), "error"));
        let (runs, cases) = (counted(self.runs(), "run"), counted(self.cases.len(), "case"));
        let mut paragraphs = vec![vec![format!("{word} {file}: {errors} in {runs} of {cases}")]];
        for ExploredCase { name, error, .. } in &self.cases {
            paragraphs.extend(error.iter().map(|why| vec![format!("error: cannot explore the case {name:?}: {why}")]));
        }
        paragraphs.extend(self.findings.iter().map(Finding::lines));
        paragraphs.push(self.not_covered.iter().map(|gap| format!("not covered: {gap}")).collect());
        paragraphs.retain(|lines| !lines.is_empty());
        paragraphs.join(&String::new())
    }

    /// The text that adds the counterexamples to a test file, and the number of cases in it. Cases whose name the file
    /// already has are left out. `None` if the result would not be a valid test file.
    #[must_use]
    pub fn appendix(&self, test_file: &str) -> Option<(String, usize)> {
        let names = |text: &str| parse(text).unwrap_or_default().into_iter().map(|case| case.name);
        let mut known: BTreeSet<_> = names(test_file).collect_tree();
        let found = self.errors().filter_map(|finding| finding.test_case.as_deref());
        let base = self.default_case.as_deref().filter(|_| self.errors().next().is_some());
        let new: Vec<_> = base.into_iter().chain(found).filter(|text| names(text).all(|it| known.insert(it))).collect();
        if new.is_empty() {
            return Some((String::new(), 0));
        }
        let gap = match test_file.chars().last() {
            None => "",
            Some('\n') => "\n",
            Some(_) => "\n\n",
        };
        let line_end = if test_file.contains("\r\n") { "\r\n" } else { "\n" };
        // An indented or bracketed list cannot be continued, but another YAML document can follow it.
        let texts = ["", "---\n"].map(|start| format!("{gap}{start}{}", new.join("\n")).replace('\n', line_end));
        let text = texts.into_iter().find(|text| names(&format!("{test_file}{text}")).count() == known.len())?;
        Some((text, new.len()))
    }
}

pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
