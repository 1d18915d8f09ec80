//! Operations as a history of Jepsen, in EDN, so that its checkers (Knossos, Elle) read what clients wrote down.
//!
//! ```clojure
//! {:index 0, :time 17, :process 0, :type :invoke, :f :start, :value ["x" {"n" 1}]}
//! {:index 1, :time 42, :process 0, :type :ok, :f :start, :value ["x" {"created" true}]}
//! ```
//!
//! A value is a pair of what the operation is about and what was given or answered, as `jepsen.independent` has it.
//! What is unknown ends as `:info` behind all others: it may still be going on.

use std::fmt::{self, Display};

use serde_json::Value;

use crate::operation::{Operation, Outcome};
use crate::report::Run;

/// All of them, one event a line.
#[must_use]
pub fn history(operations: &[Operation]) -> String {
    let mut events: Vec<_> = operations.iter().flat_map(|operation| [begin(operation), end(operation)]).collect();
    // Of two that are at the same time an end comes first, or a process would do two things at once.
    events.sort_by_key(|event| (event.time_ns, event.kind == "invoke"));
    let line = |(index, event): (usize, &Event<'_>)| format!("{{:index {index}, {event}}}\n");
    events.iter().enumerate().map(line).collect()
}

/// The contents of `history.edn` for a fault-injection run.
#[must_use]
pub fn run_history(run: &Run) -> String {
    history(&run.operations)
}

struct Event<'a> {
    time_ns: u64,
    kind: &'static str,
    operation: &'a Operation,
    value: &'a Value,
}

fn begin(operation: &Operation) -> Event<'_> {
    Event { time_ns: operation.call_ns, kind: "invoke", operation, value: &operation.input }
}

fn end(operation: &Operation) -> Event<'_> {
    let (kind, value) = match operation.outcome {
        Outcome::Answered => ("ok", &operation.output),
        Outcome::Refused => ("fail", &operation.input),
        Outcome::Unknown => ("info", &operation.input),
    };
    // EDN has whole numbers of 64 bits with a sign.
    Event { time_ns: operation.return_ns.unwrap_or(i64::MAX.unsigned_abs()), kind, operation, value }
}

impl Display for Event<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { time_ns, kind, operation: Operation { process, name, key, .. }, value } = self;
        let key = Value::from(key.as_str());
        write!(f, ":time {time_ns}, :process {process}, :type :{kind}, :f :{name}, :value [{key} {}]", Edn(value))
    }
}

/// JSON as EDN: numbers and strings are written alike.
struct Edn<'a>(&'a Value);

impl Display for Edn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Null => f.write_str("nil"),
            Value::Array(items) => {
                f.write_str("[")?;
                items.iter().enumerate().try_for_each(|(at, item)| write!(f, "{}{}", gap(at), Edn(item)))?;
                f.write_str("]")
            }
            Value::Object(fields) => {
                f.write_str("{")?;
                let mut fields = fields.iter().enumerate();
                fields.try_for_each(|(at, (name, value))| {
                    write!(f, "{}{} {}", gap(at), Value::from(name.as_str()), Edn(value))
                })?;
                f.write_str("}")
            }
            Value::Bool(_) | Value::Number(_) | Value::String(_) => self.0.fmt(f),
        }
    }
}

fn gap(at: usize) -> &'static str {
    if at == 0 { "" } else { " " }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operation;

    #[test]
    fn a_history_is_what_jepsen_reads() {
        let operation = |process: u64, times: &str, outcome: &str| {
            let input = r#"{"n":1,"m":[null,"a\"b"]}"#;
            let begin = format!(r#"{{"process":{process},"name":"start","key":"x","input":{input},{times}"#);
            format!("{begin},\"outcome\":\"{outcome}\",\"output\":{{\"created\":true}}}}\n")
        };
        let record = [
            operation(0, r#""call_ns":17,"return_ns":42"#, "answered"),
            operation(1, r#""call_ns":20"#, "unknown"),
            operation(0, r#""call_ns":42,"return_ns":43"#, "refused"),
        ];
        let given = r#"["x" {"m" [nil "a\"b"] "n" 1}]"#;
        let expected = [
            format!("{{:index 0, :time 17, :process 0, :type :invoke, :f :start, :value {given}}}"),
            format!("{{:index 1, :time 20, :process 1, :type :invoke, :f :start, :value {given}}}"),
            r#"{:index 2, :time 42, :process 0, :type :ok, :f :start, :value ["x" {"created" true}]}"#.to_owned(),
            format!("{{:index 3, :time 42, :process 0, :type :invoke, :f :start, :value {given}}}"),
            format!("{{:index 4, :time 43, :process 0, :type :fail, :f :start, :value {given}}}"),
            format!("{{:index 5, :time 9223372036854775807, :process 1, :type :info, :f :start, :value {given}}}"),
        ];
        let all = history(&operation::read(&record.concat()).unwrap());
        assert_eq!(all.lines().collect::<Vec<_>>(), expected);
    }
}
