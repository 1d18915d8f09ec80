//! Comparable forms of settings. Compiled expressions have no equality, so these use their source text.

use serde_json::{Value as Json, json};

use crate::contract::Contract;
use crate::decide::Action;
use crate::definition::{AttributeKind, Definition, DurationSpec, Kind, Step};
use crate::expression::{Expression, Template};

/// Everything that determines the `StepScheduled` of an action.
pub(super) fn call(definition: &Definition, action: Action<'_>) -> Json {
    let selects = |name: &Template, declared: &str| name.constant().is_none_or(|name| name.as_str() == Some(declared));
    match action {
        Action::Task(task) => {
            let contracts = definition.tasks.iter().filter(|(declared, _)| selects(&task.name, declared));
            let contracts: Vec<_> = contracts
                .map(|(_, task)| (task.version.to_string(), task.input.as_ref().map(Contract::schema)))
                .collect();
            let timeouts =
                [&task.timeout, &task.queue_timeout, &task.heartbeat_timeout].map(|at| duration(at.as_ref()));
            json!(["task", task.name.source(), task.input.source(), task.language, timeouts, contracts])
        }
        Action::Workflow { name, version, input } => {
            let declared = definition.workflows.iter().filter(|(declared, _)| selects(name, declared));
            let versions: Vec<_> =
                declared.map(|(_, version)| version).chain(version).map(ToString::to_string).collect();
            json!(["workflow", name.source(), input.source(), versions])
        }
        Action::Signal(to) => json!(["signal", to.execution.source(), to.name.source(), to.payload.source()]),
    }
}

/// The settings, other than a call, that are evaluated once and then recorded.
pub(super) fn recorded(step: &Step) -> Json {
    let source = |template: &Option<Template>| template.as_ref().map(Template::source);
    let body = match &step.kind {
        Kind::Sleep(spec) => duration(Some(spec)),
        Kind::SleepUntil(time) => time.source(),
        Kind::Await(wait) => duration(wait.timeout.as_ref()),
        Kind::Compute(expression) => expression.text().into(),
        _ => Json::Null,
    };
    let items = step.for_each.as_ref().map(|of| (of.each.text(), source(&of.concurrency), source(&of.max_failures)));
    let deadline = duration(step.deadline.as_ref().map(|deadline| &deadline.after));
    json!([step.when.as_ref().map(Expression::text), body, items, deadline])
}

pub(super) fn result(step: &Step) -> Option<Json> {
    step.block()?.result.as_ref().map(Template::source)
}

pub(super) fn attributes(definition: &Definition) -> Vec<(&str, AttributeKind, &str)> {
    definition.attributes.iter().map(|(name, attribute)| (&**name, attribute.kind, attribute.value.text())).collect()
}

fn duration(spec: Option<&DurationSpec>) -> Json {
    match spec {
        None => Json::Null,
        Some(DurationSpec::Fixed(ms)) => (*ms).into(),
        Some(DurationSpec::Evaluated(template)) => template.source(),
    }
}
