//! `orbit completion SHELL`, and the hidden command that the completion scripts call.
//!
//! The bash, zsh and fish scripts run `orbit __complete LINE [TAIL]`. LINE is the command line up to the cursor. TAIL
//! is the part of the last word that the shell will replace, if that is not the whole word. Each line of the response
//! is a candidate, optionally followed by a tab and a description. Installed scripts depend on this protocol.

mod values;

use std::ffi::OsString;

use clap_complete::{CompletionCandidate, Shell, engine, generate};
use orbit_server::internal::escape;

use crate::cli::args::syntax;
use crate::cli::output::Output;
use crate::cli::{Error, definition};

/// First argument of a completion request.
pub(crate) const CALLBACK: &str = "__complete";
/// A marker that is appended at the cursor before the line is split into words, so that an empty last word is kept.
const CURSOR: char = '\u{1}';

/// Print a shell completion script.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  source <(orbit completion bash)")]
pub(crate) struct Completion {
    /// The shell. Bash, zsh and fish also complete workflow names and execution ids.
    #[arg(value_enum)]
    shell: Shell,
}

impl Completion {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let mut script = Vec::new();
        match self.shell {
            Shell::Bash => script.extend(include_bytes!("orbit.bash")),
            Shell::Zsh => script.extend(include_bytes!("orbit.zsh")),
            Shell::Fish => script.extend(include_bytes!("orbit.fish")),
            shell => generate(shell, &mut definition(), "orbit", &mut script),
        }
        output.data(String::from_utf8_lossy(&script).trim_end());
        Vec::new()
    }
}

/// Prints the candidates for a completion request. Errors are not printed, because they would garble the user's prompt.
pub(crate) fn respond(request: &[OsString]) {
    let Some((before, word)) = request.first().and_then(|line| split(line.to_str()?)) else { return };
    // Strip from each candidate the part of the word that the shell keeps. Bash also breaks words at `:` and `=`, and
    // replaces only the last piece.
    let tail = request.get(1).map(|tail| tail.to_string_lossy().replace('\\', ""));
    let kept = tail.and_then(|tail| word.strip_suffix(&tail)).unwrap_or_default();
    let mut output = Output::new();
    for candidate in candidates(&before, &word) {
        let value = candidate.get_value().to_str().and_then(|value| value.strip_prefix(kept));
        let Some(value) = value.filter(|value| escape(value) == *value) else { continue };
        match candidate.get_help() {
            Some(help) => output.data(&format!("{value}\t{}", escape(&help.to_string().replace(['\n', '\t'], " ")))),
            None => output.line(value),
        }
    }
    output.flush();
}

/// Splits a command line into its finished words and the partial word at the cursor.
fn split(line: &str) -> Option<(Vec<OsString>, String)> {
    let mut words = ["", "\"", "'"].iter().find_map(|quote| shlex::split(&format!("{line}{CURSOR}{quote}")))?;
    let word = words.pop()?.strip_suffix(CURSOR)?.to_owned();
    Some((words.into_iter().map(OsString::from).collect(), word))
}

fn candidates(before: &[OsString], word: &str) -> Vec<CompletionCandidate> {
    let mut line = syntax::normalize(before);
    let index = line.len();
    line.push(word.into());
    let mut definition = values::attach(definition(), before);
    let directory = std::env::current_dir().ok();
    let mut candidates = engine::complete(&mut definition, line, index, directory.as_deref()).unwrap_or_default();
    // Offer options only once the user has typed a dash, because they would crowd out the values.
    let is_option = |candidate: &CompletionCandidate| candidate.get_value().as_encoded_bytes().starts_with(b"-");
    candidates.retain(|candidate| candidate.get_value() != "." && (word.starts_with('-') || !is_option(candidate)));
    candidates
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn command_line_is_split_into_finished_words_and_the_word_at_the_cursor() {
        for (line, complete, word) in [
            ("orbit show ", 2, ""),
            ("orbit show a:b", 2, "a:b"),
            ("orbit --address 'http://a:1' deploy my\\ fi", 4, "my fi"),
            ("orbit deploy \"my fi", 2, "my fi"),
            ("orbit deploy 'it\"s", 2, "it\"s"),
        ] {
            let (before, last) = split(line).unwrap();
            assert_eq!((before.len(), last.as_str()), (complete, word), "{line}");
        }
        assert_eq!(split("orbit list # sh"), None);
    }
}
