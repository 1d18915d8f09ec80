//! Limits on the documents that a client deploys.
//!
//! Executions run without a caller's identity, so everything that a workflow may do is checked when it is deployed.

use serde_json::Value;
use workflow::definition::{Kind, Step, Task, UndoAction};
use workflow::expression::Template;
use workflow::internal::CompiledDocument;
use workflow::internal::working::FunctionUses;

use super::ClientScope;

const HTTP_TASK: &str = "orbit.http.request";

/// Checks a definition against the client's scope. The error completes the sentence "CALLER may not …".
pub(crate) fn check(client: &ClientScope, document: &CompiledDocument) -> Result<(), String> {
    let definition = &document.compiled.definition;
    if !client.workflows.matches(&definition.name) {
        return Err(format!("deploy the workflow {}", definition.name));
    }
    definition.workflows.keys().try_for_each(|name| child_name(client, name))?;
    definition.tasks.keys().try_for_each(|name| task_name(client, name))?;
    document.extras.functions.iter().try_for_each(|(name, contract)| function(client, name, &contract.uses))?;
    definition.steps.iter().try_for_each(|one| step(client, one).map_err(|what| format!("{what} (step {})", one.id)))
}

/// Checks a durable function. Its other tasks and its children are among the declared ones.
fn function(client: &ClientScope, name: &str, uses: &FunctionUses) -> Result<(), String> {
    task_name(client, name)?;
    if uses.tasks.contains(HTTP_TASK) {
        task_name(client, HTTP_TASK)?;
        require(client.secrets.is_all(), || format!("let {name} use the HTTP task, because it could name any secret"))?;
    }
    if uses.sends.is_empty() { Ok(()) } else { signal(client) }
}

fn step(client: &ClientScope, step: &Step) -> Result<(), String> {
    match &step.kind {
        Kind::Task(work) => task(client, work)?,
        Kind::Workflow { name, .. } => child(client, name)?,
        Kind::Signal(spec) => signal_to(client, &spec.execution)?,
        Kind::Await(_)
        | Kind::Sleep(_)
        | Kind::SleepUntil(_)
        | Kind::Compute(_)
        | Kind::Steps(_)
        | Kind::Fail { .. }
        | Kind::ContinueAsNew { .. } => {}
    }
    match step.compensate.as_ref().map(|compensate| &compensate.action) {
        Some(UndoAction::Task(work)) => task(client, work),
        Some(UndoAction::Workflow { name, .. }) => child(client, name),
        Some(UndoAction::Signal(spec)) => signal_to(client, &spec.execution),
        None => Ok(()),
    }
}

fn require(allowed: bool, what: impl FnOnce() -> String) -> Result<(), String> {
    if allowed { Ok(()) } else { Err(what()) }
}

fn literal(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.contains("${"))
}

fn child_name(client: &ClientScope, name: &str) -> Result<(), String> {
    require(client.workflows.matches(name), || format!("start {name} as a child"))
}

fn task_name(client: &ClientScope, name: &str) -> Result<(), String> {
    require(client.tasks.matches(name), || format!("use the task {name}"))
}

/// Checks the name of a child workflow. A computed name needs no check here: the engine refuses it unless it is among
/// the declared `workflows`, which are checked separately.
fn child(client: &ClientScope, name: &Template) -> Result<(), String> {
    name.constant().and_then(|name| name.as_str()).map_or(Ok(()), |name| child_name(client, name))
}

/// Allows a signal whose target is among the client's own `ids`, whatever its expressions evaluate to.
fn signal_to(client: &ClientScope, target: &Template) -> Result<(), String> {
    let source = target.source();
    let text = source.as_str().unwrap_or_default();
    // Only a wildcard of a pattern matches the `*` that stands for the computed rest.
    let targets = text.split_once('$').map_or_else(|| text.to_owned(), |(prefix, _)| format!("{prefix}*"));
    if client.ids.as_ref().is_some_and(|ids| ids.matches(&targets)) { Ok(()) } else { signal(client) }
}

fn signal(client: &ClientScope) -> Result<(), String> {
    require(client.signal_steps || client.workflows.is_all(), || {
        "send signals from a workflow without `signal_steps`".into()
    })
}

/// Checks a step that uses the built-in HTTP task. Other tasks and computed names need no check here: they must be
/// among the declared `tasks`, which are checked separately.
fn task(client: &ClientScope, task: &Task) -> Result<(), String> {
    if task.name.constant().and_then(|name| name.as_str()) != Some(HTTP_TASK) {
        return Ok(());
    }
    task_name(client, HTTP_TASK)?;
    if client.secrets.is_all() {
        return Ok(());
    }
    let computed = || "compute a whole HTTP input or header value, because it could name any secret".to_owned();
    let input = task.input.source();
    let headers = match (&input, &input["headers"]) {
        (Value::Null | Value::Object(_), Value::Null) => return Ok(()),
        (_, Value::Object(headers)) => headers,
        _ => return Err(computed()),
    };
    headers.values().try_for_each(|value| match value {
        Value::Object(_) => {
            let secret = literal(&value["secret"]).ok_or_else(computed)?;
            require(client.secrets.matches(secret), || format!("use the secret {secret}"))
        }
        Value::String(text) => require(!may_be_an_object(text), computed),
        _ => Ok(()),
    })
}

/// True if the template string may evaluate to an object. That is possible only if the whole string is a single
/// expression, because interpolation always produces a string.
fn may_be_an_object(text: &str) -> bool {
    let is_spliced = || Template::text(text).is_ok_and(|template| template.expressions().count() > 1);
    text.trim().starts_with("${") && text.trim().ends_with('}') && !is_spliced()
}

#[cfg(test)]
mod tests {
    use workflow::document::Format;
    use workflow::internal::compile_documents;

    use super::*;
    use crate::auth::principal::Patterns;

    fn verdict(body: &str) -> String {
        let patterns = |text: &str| Patterns(text.split(' ').map(str::to_owned).collect());
        let (workflows, tasks, secrets) = (patterns("shop-*"), patterns("shop.* orbit.*"), patterns("shop_*"));
        let client = ClientScope {
            workflows,
            tasks,
            secrets,
            actions: Vec::new(),
            signal_steps: false,
            payloads: true,
            ids: None,
        };
        let source = format!("{{name: shop-a, version: 1.0.0, {body}}}");
        let compiled = compile_documents(&source, Format::Yaml).unwrap_or_else(|faults| panic!("{source}: {faults}"));
        check(&client, &compiled[0]).err().unwrap_or_else(|| "allowed".to_owned())
    }

    #[test]
    fn deploy_permissions_are_checked_for_steps_wherever_they_appear() {
        let http = |headers| format!("task: {HTTP_TASK}, input: {{url: 'https://a.example', headers: {headers}}}");
        for (work, expected) in [
            ("workflow: {name: shop-b, version: 1.0.0}".to_owned(), "allowed"),
            ("workflow: {name: payroll, version: 1.0.0}".to_owned(), "start payroll as a child"),
            ("signal: {execution: x, name: go}".to_owned(), "send signals"),
            (http("{a: {secret: shop_key}, b: 'id ${input.b}', c: '${input.c}${null}'}"), "allowed"),
            (http("{a: {secret: bank_key}}"), "use the secret bank_key"),
            (http("{a: {secret: 'shop_${input.a}'}}"), "compute"),
            (http("{a: '${input.a}'}"), "compute"),
            (http("'${input.a}'"), "compute"),
            (format!("task: {HTTP_TASK}, input: '${{input}}'"), "compute"),
        ] {
            for place in [
                "steps: [{id: a, WORK}]",
                "steps: [{id: a, steps: [{id: b, WORK}]}]",
                "steps: [{id: a, task: shop.t, compensate: {WORK}}]",
                "steps: [{id: a, task: shop.t}], handlers: {exit: [{id: b, WORK}]}",
            ] {
                let body = format!("tasks: {{shop.t: {{version: 1.0.0}}}}, {}", place.replace("WORK", &work));
                assert!(verdict(&body).starts_with(expected), "{body}: {}", verdict(&body));
            }
        }
    }

    #[test]
    fn function_reaches_no_more_than_its_deployer() {
        for (name, uses, expected) in [
            ("shop.f", "{}", "allowed"),
            ("bank.f", "{}", "use the task bank.f"),
            ("shop.f", "{sends: [go]}", "send signals"),
            ("shop.f", "{tasks: [orbit.http.request]}", "let shop.f use the HTTP task"),
        ] {
            let step = format!("steps: [{{id: a, function: {name}}}]");
            let verdict = verdict(&format!("functions: {{{name}: {{version: 1.0.0, uses: {uses}}}}}, {step}"));
            assert!(verdict.starts_with(expected), "{verdict}");
        }
    }

    #[test]
    fn computed_task_and_child_names_are_checked_through_their_declarations() {
        let child = "{version: 1.0.0}}, steps: [{id: a, workflow: {name: '${input.name}'}}]";
        assert_eq!(verdict(&format!("workflows: {{shop-b: {child}")), "allowed");
        assert_eq!(verdict(&format!("workflows: {{payroll: {child}")), "start payroll as a child");
        let task = "tasks: {bank.pay: {version: 1.0.0}}, steps: [{id: a, task: '${input.name}'}]";
        assert_eq!(verdict(task), "use the task bank.pay");
    }
}
