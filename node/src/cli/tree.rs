//! All commands and options as JSON, from which `scripts/reference_pages` writes the reference. The form is not stable.

use clap::builder::StyledStr;
use clap::{Arg, Command};
use serde_json::{Value, json};

use super::commands::GROUPS;

/// The only argument of a request for the tree.
pub(super) const REQUEST: &str = "__tree";

/// The tree below the top-level command, whose subcommands are listed under the headings of its help.
pub(super) fn describe(mut definition: Command) -> Value {
    definition.build();
    let mut tree = command(&definition);
    let mut names = definition.get_subcommands().map(Command::get_name);
    let groups = GROUPS.iter().map(|(heading, count)| json!([heading, Vec::from_iter(names.by_ref().take(*count))]));
    tree["groups"] = groups.collect();
    tree
}

fn command(command: &Command) -> Value {
    let subcommands = command.get_subcommands().filter(|one| !one.is_hide_set() && one.get_name() != "help");
    let mut arguments =
        Vec::from_iter(command.get_arguments().filter(|one| !one.is_hide_set() && one.get_id() != "help"));
    arguments.sort_by_key(|one| (!one.is_positional(), one.get_index(), one.get_display_order()));
    json!({
        "name": command.get_name(),
        "aliases": Vec::from_iter(command.get_visible_aliases()),
        "summary": text(command.get_about()),
        "about": text(command.get_long_about().or(command.get_about())),
        "usage": command.clone().render_usage().to_string(),
        "after": text(command.get_after_help()),
        "arguments": Value::from_iter(arguments.into_iter().map(argument)),
        "subcommands": Value::from_iter(subcommands.map(self::command)),
    })
}

fn argument(argument: &Arg) -> Value {
    let takes_value = argument.get_action().takes_values();
    let values = argument.get_possible_values().into_iter().filter(|value| takes_value && !value.is_hide_set());
    let defaults = argument.get_default_values().iter().filter(|_| takes_value);
    json!({
        "id": argument.get_id().as_str(),
        "short": argument.get_long().and(argument.get_short()),
        "syntax": argument.to_string(),
        "aliases": argument.get_visible_aliases().unwrap_or_default(),
        "heading": argument.get_help_heading(),
        "help": text(argument.get_long_help().or(argument.get_help())),
        "variable": argument.get_env().unwrap_or_default().to_string_lossy(),
        "defaults": Value::from_iter(defaults.map(|value| value.to_string_lossy())),
        "values": Value::from_iter(values.map(|value| json!([value.get_name(), text(value.get_help())]))),
    })
}

fn text(styled: Option<&StyledStr>) -> String {
    styled.map(ToString::to_string).unwrap_or_default()
}
