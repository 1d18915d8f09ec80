//! The configuration keys as command-line flags.

use std::collections::BTreeMap;

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};

use super::{Key, NodeConfig, keys};

/// The values of the flags that were given, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags(BTreeMap<&'static str, String>);

impl Flags {
    /// The value given for a key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&str> {
        self.named(key.name)
    }

    pub(super) fn named(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The flags as command-line arguments.
    #[doc(hidden)]
    pub fn arguments(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(name, text)| format!("--{}={text}", name.replace(['.', '_'], "-")))
    }

    /// Sets the value of a key.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.0.insert(name, value.into());
        self
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Self::default();
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for key in keys() {
            if let Some(text) = matches.get_one::<String>(key.name) {
                let invalid =
                    |reason| clap::Error::raw(ErrorKind::ValueValidation, format!("--{}: {reason}\n", key.flag()));
                (key.set)(&mut NodeConfig::default(), text).map_err(invalid)?;
                self.0.insert(key.name, text.clone());
            }
        }
        Ok(())
    }
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        command.args(keys().map(argument))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn argument(key: &Key<NodeConfig>) -> Arg {
    let mut help = format!("{} [env: {}]", key.help, key.variable());
    if !key.default.is_empty() {
        help = format!("{help} [default: {}]", key.default);
    }
    Arg::new(key.name).long(key.flag()).value_name("VALUE").help(help).num_args(1)
}
