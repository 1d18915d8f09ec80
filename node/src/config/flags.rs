//! The keys as flags of a command.

use std::collections::BTreeMap;

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};

use super::{KEYS, Key, option_keys};

/// What was said by flags, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags(BTreeMap<&'static str, String>);

impl Flags {
    /// What was said of a key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&str> {
        self.named(key.name)
    }

    pub(super) fn named(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Everything that was said, as arguments of a command.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(name, text)| format!("--{}={text}", name.replace(['.', '_'], "-")))
    }

    fn read<T: Default + 'static>(
        &mut self,
        keys: impl IntoIterator<Item = &'static Key<T>>,
        matches: &ArgMatches,
    ) -> Result<(), clap::Error> {
        for key in keys {
            if let Some(text) = matches.get_one::<String>(key.name) {
                let said = (key.set)(&mut T::default(), text);
                said.map_err(|reason| {
                    clap::Error::raw(ErrorKind::ValueValidation, format!("--{}: {reason}\n", key.flag()))
                })?;
                self.0.insert(key.name, text.clone());
            }
        }
        Ok(())
    }

    /// Says something of a key.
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
        self.read(KEYS, matches)?;
        self.read(option_keys(), matches)
    }
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        command.args(KEYS.iter().map(argument)).args(option_keys().map(argument))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn argument<T>(key: &Key<T>) -> Arg {
    let mut help = format!("{} [env: {}]", key.help, key.variable());
    if !key.default.is_empty() {
        help = format!("{help} [default: {}]", key.default);
    }
    Arg::new(key.name).long(key.flag()).value_name("VALUE").help(help).num_args(1)
}
