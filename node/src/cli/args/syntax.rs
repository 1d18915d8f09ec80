//! Rewrites a command line before clap parses it.
//!
//! Global options are moved after the command name, because each command declares the options that it accepts. Two-word
//! spellings from `kubectl` and `gh`, such as `get executions` and `run list`, become Orbit's commands. A command line
//! that is already valid keeps its meaning.

use std::ffi::{OsStr, OsString};

use clap::builder::Resettable;
use clap::{Arg, Args as _, Command};

use super::remote::Remote;

/// Commands, with their aliases, whose only positional arguments are execution ids.
const ID_COMMANDS: [&str; 13] = [
    "show", "describe", "view", "history", "logs", "watch", "cancel", "pause", "resume", "redrive", "migrate", "rerun",
    "delete",
];

/// Returns copies of the global options for display in the top-level help and in completion. The copies do not read
/// environment variables, so that a bad variable cannot fail a command that does not use it.
pub(crate) fn global_options() -> Vec<Arg> {
    let detach = |option: &Arg| option.clone().env(Resettable::Reset).requires(Resettable::Reset);
    Remote::augment_args(Command::new("")).get_arguments().map(detach).collect()
}

/// The command line, including the program name, in the form that clap expects.
pub(crate) fn normalize(line: &[OsString]) -> Vec<OsString> {
    let Some((program, mut rest)) = line.split_first() else { return Vec::new() };
    let (options, mut words, mut globals) = (global_options(), Vec::new(), Vec::new());
    while let Some(word) = rest.first() {
        if let Some(length) = global_option_length(&options, word) {
            let (option, after) = rest.split_at(length.min(rest.len()));
            globals.extend_from_slice(option);
            rest = after;
        } else if word.as_encoded_bytes().starts_with(b"-") {
            // Stop at any other option, because only the command knows whether it takes a value.
            break;
        } else {
            words.push(word.clone());
            rest = &rest[1..];
        }
    }
    let texts: Vec<_> = words.iter().map(|word| word.to_str().unwrap_or_default()).collect();
    if texts.first() == Some(&"help") {
        globals.clear();
    }
    if let Some((length, command)) = respell(&texts) {
        let command = OsString::from(command);
        words.splice(..length, [command]);
    }
    [std::slice::from_ref(program), &words, &globals, rest].concat()
}

/// The global options anywhere in a command line, with their values.
pub(crate) fn globals_in(line: &[OsString]) -> Vec<OsString> {
    let options = global_options();
    let line = line.split(|word| word == "--").next().unwrap_or_default();
    let at = |index: usize| line.get(index..index + global_option_length(&options, &line[index])?);
    (0..line.len()).filter_map(at).flatten().cloned().collect()
}

/// If `word` is a global option, returns the number of words that it occupies: 1 if its value is attached, otherwise 2.
fn global_option_length(options: &[Arg], word: &OsStr) -> Option<usize> {
    let word = word.to_string_lossy();
    options.iter().find_map(|option| {
        let long = || word.strip_prefix("--")?.strip_prefix(option.get_long()?);
        let long = long().filter(|value| value.is_empty() || value.starts_with('='));
        let value = long.or_else(|| word.strip_prefix('-')?.strip_prefix(option.get_short()?))?;
        Some(if value.is_empty() { 2 } else { 1 })
    })
}

/// Recognizes another tool's spelling of a command. Returns the number of leading words to replace, and the Orbit
/// command that replaces them.
fn respell<'w>(words: &[&'w str]) -> Option<(usize, &'w str)> {
    match *words {
        ["get", noun, _, ..] if is_execution(noun) => Some((2, "show")),
        ["get", word, ..] => Some(list_command(word).map_or((1, "show"), |command| (2, command))),
        ["list" | "ls", noun] => Some((2, list_command(noun)?)),
        [noun, "list" | "ls"] => Some((2, list_command(noun)?)),
        ["executions"] => Some((1, "list")),
        ["workflow", "run" | "start", ..] => Some((2, "start")),
        [verb, "execution" | "executions", _, ..] if ID_COMMANDS.contains(&verb) => Some((2, verb)),
        [noun, verb, ..] if is_execution(noun) && ID_COMMANDS.contains(&verb) => Some((2, verb)),
        [noun, verb @ ("start" | "signal" | "query"), ..] if is_execution(noun) => Some((2, verb)),
        _ => None,
    }
}

fn is_execution(noun: &str) -> bool {
    list_command(noun) == Some("list")
}

/// The command that lists a kind of object, named in the singular or plural.
pub(crate) fn list_command(noun: &str) -> Option<&'static str> {
    match noun.strip_suffix('s').unwrap_or(noun) {
        "execution" | "run" => Some("list"),
        "workflow" => Some("workflows"),
        "worker" => Some("workers"),
        "queue" => Some("queues"),
        "node" | "cluster" => Some("cluster"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, FromArgMatches as _};

    use super::*;
    use crate::cli::Arguments;

    fn words(line: &str) -> Vec<OsString> {
        ["orbit"].into_iter().chain(line.split_whitespace()).map(OsString::from).collect()
    }

    #[test]
    fn global_options_are_moved_and_command_spellings_are_translated() {
        for (given, expected) in [
            ("--address a -o json list --all", "list --address a -o json --all"),
            ("--token=t -oyaml cluster --ca c plan", "cluster plan --token=t -oyaml --ca c"),
            ("--token list show a", "show a --token list"),
            ("--token-file f worker exec -- x -o", "worker exec --token-file f -- x -o"),
            ("--address a help list", "help list"),
            ("get -o wide executions --all", "list -o wide --all"),
            ("get execution a", "show a"),
            ("get a", "show a"),
            ("get nodes", "cluster"),
            ("worker list", "workers"),
            ("run view a", "view a"),
            ("workflow run w", "start w"),
            ("describe execution a", "describe a"),
            ("cancel executions a b", "cancel a b"),
        ] {
            assert_eq!(normalize(&words(given)), words(expected), "{given}");
        }
        for kept in ["", "--address", "show execution", "show list", "query execution q", "--addresses a list"] {
            assert_eq!(normalize(&words(kept)), words(kept));
        }
    }

    /// Checks every command line of up to four words from `vocabulary`.
    #[test]
    fn normalizing_a_valid_command_line_keeps_its_meaning() {
        let vocabulary =
            ["list", "show", "signal", "cluster", "plan", "execution", "run", "--token", "--ca=x", "--all", "--", "-"];
        let mut definition = Arguments::command();
        let mut meaning = |line: &[OsString]| {
            let matches = definition.try_get_matches_from_mut(line).ok()?;
            Some(format!("{:?}", Arguments::from_arg_matches(&matches).ok()?))
        };
        let (mut lines, mut valid) = (vec![String::new()], 0);
        for _ in 0..4 {
            lines = lines.iter().flat_map(|line| vocabulary.map(|word| format!("{line} {word}"))).collect();
            for line in lines.iter().map(|line| words(line)) {
                let Some(before) = meaning(&line) else { continue };
                assert_eq!(meaning(&normalize(&line)), Some(before), "{line:?}");
                valid += 1;
            }
        }
        assert!(valid > 100, "{valid}");
    }
}
