//! Evaluates a query of a workflow document, or a client's expression, on committed state.

use std::sync::Arc;

use orbit_raft::internal::{GroupHandle, block_in_place};
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use workflow::command::declared;
use workflow::definition::Definition;
use workflow::expression::Expression;
use workflow::internal::working::{ReadRows, Run};
use workflow::value::Value;

use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::routing::wait::{Position, position};
use crate::routing::{LocalReplica, ReadRegistry, ShardRead};
use crate::shard::Shard;
use crate::storage::rows::RunRows;
use crate::storage::{read, table};

/// Maximum evaluations of a query that races with commits.
const ATTEMPTS_MAX: usize = 100;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<Query>();
    reads.add::<Evaluate>();
}

/// Evaluates a query that the workflow declares.
#[derive(Serialize, Deserialize)]
pub(crate) struct Query {
    pub(crate) id: Arc<str>,
    pub(crate) name: String,
    pub(crate) with_digest: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct QueryResult {
    /// `None` if the value is too large for a response.
    pub(crate) value: Option<Value>,
    /// Identifies the value. Empty unless it was requested.
    pub(crate) digest: String,
    pub(crate) position: Position,
    pub(crate) finished: bool,
}

impl ShardRead for Query {
    const NAME: &'static str = "execution.query";
    type Output = QueryResult;

    async fn run(&self, replica: &LocalReplica) -> Result<QueryResult> {
        let select = |run: &Run, now_ms| named_query(run, now_ms, &self.name);
        let Evaluation { value, position, finished } = replica.evaluate_selected(&self.id, select).await?;
        let json = value.to_json();
        let digest = if self.with_digest { hex::encode(&Sha256::digest(&json)[..16]) } else { String::new() };
        Ok(QueryResult { value: (json.len() <= read::ANSWER_BYTES_MAX).then_some(value), digest, position, finished })
    }
}

/// Evaluates an expression with the scope and the limits of a query. The output is JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct Evaluate {
    pub(crate) id: Arc<str>,
    pub(crate) expression: String,
}

impl ShardRead for Evaluate {
    const NAME: &'static str = "execution.evaluate";
    type Output = String;

    async fn run(&self, replica: &LocalReplica) -> Result<String> {
        let compile = || block_in_place(|| Expression::compile(&self.expression));
        let expression = replica.router.budgets.reads.for_evaluation(compile).await.map_err(|error| {
            Error::new(Code::ExpressionError, format!("{} (at character {})", error.message, error.offset + 1))
        })?;
        let select = |run: &Run, now_ms| {
            check_steps(run.definition(), &expression).and_then(|()| query(run, now_ms, &expression))
        };
        let json = replica.evaluate_selected(&self.id, select).await?.value.to_json();
        if json.len() > read::ANSWER_BYTES_MAX {
            let message = "the value is too large for a response; select a part of it";
            return Err(Error::new(Code::ExpressionError, message));
        }
        Ok(json)
    }
}

/// The value of an expression, and the state in which it was evaluated.
struct Evaluation {
    value: Value,
    position: Position,
    finished: bool,
}

impl LocalReplica {
    /// Evaluates an expression on the state of a single commit. Rows are read lazily, so the evaluation is repeated if
    /// the history has advanced meanwhile.
    async fn evaluate_selected(
        &self,
        id: &Arc<str>,
        select: impl Fn(&Run, u64) -> Result<Value>,
    ) -> Result<Evaluation> {
        let group = self.up_to_date().await?;
        let attempt = || {
            let before = position(group, id)?;
            let evaluation = evaluate(&self.local, id, before, &select);
            (position(group, id)? == before).then_some(evaluation).transpose()
        };
        for _ in 0..ATTEMPTS_MAX {
            if let Some(result) = self.router.budgets.reads.for_evaluation(attempt).await? {
                return Ok(result);
            }
            tokio::task::yield_now().await;
        }
        Err(Error::new(Code::Overloaded, "the execution changes too fast to be read; retry the request"))
    }
}

fn query(run: &Run, now_ms: u64, expression: &Expression) -> Result<Value> {
    let value = block_in_place(|| run.facts(now_ms).query(expression));
    value.map_err(|error| Error::new(Code::ExpressionError, error.message))
}

/// A declared query, or else a value that a function may publish. That is null at first, so a client can wait for it.
fn named_query(run: &Run, now_ms: u64, name: &str) -> Result<Value> {
    let definition = run.definition();
    if let Some(expression) = definition.queries.get(name) {
        return query(run, now_ms, expression);
    }
    if !definition.extras.functions.is_empty() {
        return Ok(block_in_place(|| run.state().published(name).map_or(Value::Null, |value| value.value())));
    }
    let declared = declared(definition.queries.keys());
    Err(Error::new(Code::UnknownQuery, format!("the workflow declares no query {name:?}; it has: {declared}")))
}

/// Refuses a step that is not in scope, which would otherwise look like one that has not started.
fn check_steps(definition: &Definition, expression: &Expression) -> Result<()> {
    let unknown = expression.references().steps.keys().find(|id| !definition.is_queryable(id));
    unknown.map_or(Ok(()), |id| {
        let known: Vec<_> =
            definition.steps.iter().map(|step| &step.id).filter(|id| definition.is_queryable(id)).collect();
        let message =
            format!("the workflow has no step {id:?} outside handlers; it has: {}", declared(known.into_iter()));
        Err(Error::new(Code::ExpressionError, message))
    })
}

pub(super) fn definition_missing(workflow: &str, version: &str) -> Error {
    let message = format!("the definition {workflow} {version} has not reached this node yet; retry the request");
    Error::new(Code::NoLeader, message)
}

fn evaluate(
    shard: &Shard,
    id: &Arc<str>,
    position: Position,
    select: &impl Fn(&Run, u64) -> Result<Value>,
) -> Result<Evaluation> {
    let (run, rows) = load_run(&shard.context.group, &shard.context.definitions, id)?;
    let value = select(&run, shard.context.group.now_ms());
    // Check for read errors, because the expression treats an unreadable row as a missing one.
    if let Some(failure) = rows.failure() {
        return Err(of_storage(failure));
    }
    Ok(Evaluation { value: value?, position, finished: run.state().is_over() })
}

/// The newest run and its row source, which records read failures.
fn load_run(group: &GroupHandle, definitions: &Definitions, id: &Arc<str>) -> Result<(Run, Arc<dyn ReadRows>)> {
    let position = group.read(|reader| reader.position(id.as_bytes())).map_err(of_storage)?;
    let position = position.ok_or_else(|| read::not_found(id, None))?;
    let record = group.read(|reader| reader.get(&table::run(id, position.run))).map_err(of_storage)?;
    let record = record.ok_or_else(|| of_storage("the record of the run is missing"))?;
    let record: RunRecord = table::decode("runs", &record).map_err(of_storage)?;
    let definition = definitions.by_hash(&record.definition_hash)?;
    let definition = definition.ok_or_else(|| definition_missing(&record.workflow, &record.version))?;
    let rows = RunRows::shared(group.clone(), Arc::clone(id), position.run);
    let run = Run::asleep(definition, &**id, &rows, false).map_err(of_storage)?;
    Ok((run.ok_or_else(|| of_storage("the head of the run is missing"))?, rows))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<Query>(
            "execution.query",
            r#"{"id": "x", "name": "q", "with_digest": true}"#,
            r#"{"value": "null", "digest": "d", "position": [1, 2], "finished": false}"#,
        );
        assert_wire_form::<Evaluate>("execution.evaluate", r#"{"id": "x", "expression": "1"}"#, r#""1""#);
    }
}
