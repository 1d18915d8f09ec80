//! Escapes the fields of the text log, which quote ids, worker names and error messages.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing_subscriber::field::{RecordFields, VisitOutput};
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};

use crate::escape::escape;

/// The default field format, with every value escaped.
pub(super) struct EscapedFields;

impl<'w> FormatFields<'w> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut visitor = EscapingVisitor(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct EscapingVisitor<'w>(DefaultVisitor<'w>);

impl Visit for EscapingVisitor<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            // Print the message without quotes. All other strings are quoted.
            "message" => self.record_debug(field, &format_args!("{value}")),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.record_debug(field, &format_args!("{}", escape(&format!("{value:?}"))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_record_is_one_line_without_control_characters() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let format = tracing_subscriber::fmt().without_time().with_ansi(false).with_target(false);
        let subscriber = format.fmt_fields(EscapedFields).with_writer(log.reopen().unwrap()).finish();
        let text = "a\x1b[2J\nb";
        tracing::subscriber::with_default(subscriber, || tracing::error!(error = %text, id = "x", "failed: {text}"));
        let line = r#"ERROR failed: a\u001b[2J\nb error=a\u001b[2J\nb id="x""#;
        assert_eq!(std::fs::read_to_string(log.path()).unwrap(), format!("{line}\n"));
    }
}
