//! The commands that end a keyed wait or a deferred task, ready to paste into a shell.

use std::collections::BTreeSet;

use orbit_client::inspection::RunNotes;
use orbit_server::internal::escape;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::cli::output::Output;

/// Maximum number of signal commands to print. The same limit applies to deferred units.
const LISTED_MAX: usize = 5;

pub(super) fn print(output: &mut Output, workflow: &str, notes: &RunNotes) {
    let keyed = notes.waits().filter_map(|wait| Some((wait.key.as_ref()?, &wait.signals)));
    let signals = keyed.flat_map(|(key, names)| names.iter().map(move |name| (key, name)));
    let mut seen = BTreeSet::new();
    let signals = signals.filter(|signal| signal.0 != orbit_server::internal::HIDDEN && seen.insert(*signal));
    output.field("to signal", first_few(signals.map(|(key, name)| signal_command(workflow, name, key))));
    let deferred = notes.units().filter(|unit| unit.wait.as_ref().is_some_and(|wait| wait.reason == "deferred"));
    let deferred: BTreeSet<_> = deferred.map(|unit| unit.key.clone()).collect();
    if !deferred.is_empty() {
        output.field("deferred", [first_few(deferred.into_iter()).join(", ")]);
        let commands = ["orbit task complete COMPLETION_TOKEN [JSON]", "orbit task fail COMPLETION_TOKEN --code CODE"];
        output.field("to finish", commands.map(str::to_owned));
    }
}

/// An id as the last argument of a command.
pub(super) fn operand(id: &str) -> String {
    format!("{}{id}", if id.starts_with('-') { "-- " } else { "" })
}

fn first_few(mut items: impl Iterator<Item = String>) -> Vec<String> {
    let mut listed: Vec<_> = items.by_ref().take(LISTED_MAX).collect();
    listed.extend(items.next().map(|_| "and more: see `orbit units`".to_owned()));
    listed
}

fn signal_command(workflow: &str, name: &str, key: &str) -> String {
    if key.contains('\0') {
        // Show an HTTP request instead, because a command-line argument cannot contain a NUL character.
        return format!("POST /v1/signals/{workflow}/{name}?key={}", utf8_percent_encode(key, NON_ALPHANUMERIC));
    }
    let separator = if key.starts_with('-') { '=' } else { ' ' };
    format!("orbit signal {} {} --key{separator}{}", quote(workflow), quote(name), quote(key))
}

/// Quotes a word for a POSIX shell. The result has no character that printing would escape.
fn quote(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/@+".contains(&byte);
    if word.bytes().all(is_plain) {
        word.to_owned()
    } else if escape(word) == word && !word.contains('\\') {
        format!("'{}'", word.replace('\'', r"'\''"))
    } else {
        // Use octal escapes. Backslashes need them too, because fish treats `\'` inside single quotes as an escape.
        let encode = |byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("\\{byte:03o}") };
        format!("$'{}'", word.bytes().map(encode).collect::<String>())
    }
}
