//! The benchmark's workflows.

use std::fmt::Write as _;

use super::Shape;

/// The only task that the workflows use.
pub(super) const TASK: &str = "bench.answer";
/// The version of that task.
pub(super) const TASK_VERSION: &str = "1.0.0";

/// A workflow's name and source.
pub(super) struct Document {
    pub(super) name: String,
    pub(super) source: String,
}

/// Builds a workflow of tasks in the given shape. If `passes_input` is true, each task receives the execution's input,
/// and the last task's output is the result.
pub(super) fn of_tasks(shape: Shape, passes_input: bool) -> Document {
    let (suffix, input) = if passes_input { ("-payload", r#", input: "${input}""#) } else { ("", "") };
    let (name, mut steps) = match shape {
        Shape::Chain(tasks) => (format!("bench-chain-{tasks}{suffix}"), String::new()),
        Shape::FanOut(tasks) => {
            let each = format!("for: {{each: \"range({tasks})\", concurrency: {tasks}}}");
            (format!("bench-fan-out-{tasks}{suffix}"), format!("  - {{id: all, {each}, task: {TASK}{input}}}\n"))
        }
    };
    if let Shape::Chain(tasks) = shape {
        for step in 1..=tasks {
            let after = if step == 1 { String::new() } else { format!(", after: [s{}]", step - 1) };
            // Ignore the result, because writing to a string cannot fail.
            let _ = writeln!(steps, "  - {{id: s{step}, task: {TASK}{after}{input}}}");
        }
    }
    let tasks = format!("tasks:\n  {TASK}: {{version: {TASK_VERSION}}}\n");
    // Workflows with payloads use version 2.0.0. An earlier release may have registered 1.0.0 without a result, and a
    // registered version cannot change.
    let (version, result) = match shape {
        _ if !passes_input => ("1.0.0", String::new()),
        Shape::Chain(tasks) => ("2.0.0", format!("result: \"${{steps.s{tasks}.output}}\"\n")),
        Shape::FanOut(tasks) => ("2.0.0", format!("result: \"${{steps.all.output[{}]}}\"\n", tasks - 1)),
    };
    Document { source: format!("name: {name}\nversion: {version}\n{tasks}steps:\n{steps}{result}"), name }
}

/// A workflow of three steps that finishes in the commit that starts it.
pub(super) fn finished() -> Document {
    let name = "bench-finished".to_owned();
    let steps =
        r#"[{id: s1, compute: input}, {id: s2, compute: "2", after: [s1]}, {id: s3, compute: "3", after: [s2]}]"#;
    Document { source: format!("name: {name}\nversion: 1.0.0\nsteps: {steps}\n"), name }
}

/// A workflow that stays open for longer than any benchmark.
pub(super) fn open() -> Document {
    sleeping("bench-open", "7d")
}

/// A workflow that sleeps briefly.
pub(super) fn short_sleep() -> Document {
    sleeping("bench-short-sleep", "100ms")
}

/// A workflow that sleeps for an hour.
pub(super) fn sleeper() -> Document {
    sleeping("bench-sleeper", "1h")
}

fn sleeping(name: &str, time: &str) -> Document {
    let source = format!("name: {name}\nversion: 1.0.0\nsteps:\n  - {{id: nap, sleep: {time}}}\n");
    Document { source, name: name.to_owned() }
}

/// A workflow that sleeps until `input.at`.
pub(super) fn timer() -> Document {
    let name = "bench-timer".to_owned();
    let input = "input: {type: object, required: [at], properties: {at: {type: integer}}}\n";
    let steps = "steps:\n  - {id: nap, sleep_until: \"${input.at}\"}\n";
    Document { source: format!("name: {name}\nversion: 1.0.0\n{input}{steps}"), name }
}

#[cfg(test)]
mod tests {
    use workflow::document::{Format, compile};

    use super::*;

    #[test]
    fn workflows_compile_without_warnings() {
        let shapes = [Shape::Chain(5), Shape::FanOut(100)].into_iter();
        let tasks = shapes.flat_map(|shape| [of_tasks(shape, false), of_tasks(shape, true)]);
        for document in tasks.chain([sleeper(), timer(), finished(), open(), short_sleep()]) {
            let compiled = compile(&document.source, Format::Yaml).expect("no fault");
            assert_eq!(compiled[0].definition.name, document.name);
            assert_eq!(compiled[0].warnings, [], "{}", document.name);
        }
    }
}
