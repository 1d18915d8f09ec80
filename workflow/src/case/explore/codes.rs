//! The error codes that the documents treat specially.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value as Json;

use crate::collect::CollectTree;
use crate::definition::Kind;
use crate::definition::extras::LoadedDefinition;
use crate::event::is_own_code;

/// Each code, with the task step whose own rules name it. A code without a step may come from any task.
pub(super) struct Codes(BTreeSet<(String, Option<String>)>);

impl Codes {
    pub(super) fn of(definitions: &[Arc<LoadedDefinition>]) -> Self {
        let mut codes = Self(BTreeSet::new());
        for definition in definitions {
            codes.collect(definition, &serde_json::from_str(&definition.normal_form).unwrap_or_default(), "", None);
        }
        codes
    }

    pub(super) fn of_step(&self, id: &str) -> BTreeSet<&str> {
        let named = self.0.iter().filter(|(_, step)| step.as_ref().is_none_or(|step| step == id));
        named.map(|(code, _)| code.as_str()).collect_tree()
    }

    fn collect(&mut self, definition: &LoadedDefinition, value: &Json, field: &str, owner: Option<&str>) {
        match value {
            Json::Array(items) => items.iter().for_each(|item| self.collect(definition, item, field, owner)),
            Json::Object(members) => {
                let step = value["id"].as_str().and_then(|id| definition.step_named(id));
                let task = step.filter(|step| matches!(step.kind, Kind::Task(_))).map(|step| step.id.as_str());
                for (name, member) in members {
                    let own = task.filter(|_| matches!(name.as_str(), "retry" | "on_failure" | "compensate"));
                    self.collect(definition, member, name, owner.or(own));
                }
            }
            Json::String(text)
                if field == "non_retryable" || text.contains("error.code") || text.contains("failure.code") =>
            {
                let codes = text.split(['\'', '"']).filter(|word| is_code(word) && !is_own_code(word));
                self.0.extend(codes.map(|code| (code.to_owned(), owner.map(str::to_owned))));
            }
            _ => {}
        }
    }
}

fn is_code(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_uppercase())
        && word.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_')
}
