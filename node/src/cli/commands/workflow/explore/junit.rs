//! Explorations as JUnit XML: a suite per document, and a test per explored case.

use std::io;
use std::path::Path;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use workflow::internal::{Exploration, ExploredCase};

use super::Document;
use crate::cli::commands::workflow::junit::save;

pub(super) fn write(file: &Path, documents: &[Document]) -> io::Result<()> {
    let mut report = Report::new("orbit explore");
    for document in documents {
        let (mut suite, mut tests) = (TestSuite::new(&document.file), Vec::new());
        if let Some(error) = &document.error {
            tests.push(TestCase::new("cannot be run", failed(NonSuccessKind::Error, error, &document.faults)));
        }
        if let Some(exploration) = &document.exploration {
            tests.extend(exploration.cases.iter().map(|case| TestCase::new(&case.name, status(exploration, case))));
            suite.set_system_out(exploration.lines(&document.file).join("\n"));
        }
        for mut test in tests {
            test.set_classname(&document.file);
            suite.add_test_case(test);
        }
        report.add_test_suite(suite);
    }
    save(file, &report)
}

fn status(exploration: &Exploration, case: &ExploredCase) -> TestCaseStatus {
    let errors: Vec<_> = exploration.errors().filter(|finding| finding.case.as_ref() == Some(&case.name)).collect();
    let lines: Vec<_> = errors.iter().flat_map(|finding| finding.lines()).collect();
    match (&case.error, errors.first()) {
        (Some(error), _) => failed(NonSuccessKind::Error, error, &lines),
        (None, Some(first)) => failed(NonSuccessKind::Failure, &first.message, &lines),
        (None, None) => TestCaseStatus::success(),
    }
}

fn failed(kind: NonSuccessKind, message: &str, details: &[String]) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_message(message).set_description(details.join("\n"));
    status
}
