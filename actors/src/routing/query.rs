//! Evaluates a query of a workflow document, or a client's expression, on committed state.

use std::sync::Arc;

use orbit_raft::internal::block_in_place;
use orbit_raft::{Environment, Group};
use orbit_wire::engine::RunRecord;
use workflow::command::{Run, declared};
use workflow::decide::BlockScope;
use workflow::definition::Definition;
use workflow::expression::Expression;
use workflow::state::ReadRows;
use workflow::value::Value;

use super::ShardClient;
use super::wait::Position;
use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::shard::Shard;
use crate::storage::rows::RunRows;
use crate::storage::{read, table};

/// Maximum evaluations of a query that races with commits.
const ATTEMPTS_MAX: usize = 100;

/// The value of an expression, and the state in which it was evaluated.
pub(crate) struct Evaluation {
    pub(crate) value: Value,
    pub(crate) position: Position,
    pub(crate) finished: bool,
}

impl<E: Environment> ShardClient<E> {
    /// Evaluates a query that the workflow declares.
    pub(crate) async fn query(&self, id: &Arc<str>, query: &str) -> Result<Evaluation> {
        self.evaluate_selected(id, |definition| declared_query(definition, query)).await
    }

    /// Evaluates an expression with the scope and the limits of a query.
    pub(crate) async fn evaluate(&self, id: &Arc<str>, text: &str) -> Result<Value> {
        let expression = self.read_local(|| block_in_place(|| Expression::compile(text))).await.map_err(|error| {
            Error::new(Code::ExpressionError, format!("{} (at character {})", error.message, error.offset + 1))
        })?;
        let select = |definition: &Definition| check_steps(definition, &expression).map(|()| expression.clone());
        Ok(self.evaluate_selected(id, select).await?.value)
    }

    /// Evaluates an expression on the state of a single commit. Rows are read lazily, so the evaluation is repeated if
    /// the history has advanced meanwhile.
    async fn evaluate_selected(
        &self,
        id: &Arc<str>,
        select: impl Fn(&Definition) -> Result<Expression>,
    ) -> Result<Evaluation> {
        let group = self.up_to_date().await?;
        let position = || group.read(|reader| reader.position(id.as_bytes())).map_err(of_storage);
        let attempt = || {
            let before = position()?;
            let evaluation = evaluate(&self.local, id, before, &select);
            (position()? == before).then_some(evaluation).transpose()
        };
        for _ in 0..ATTEMPTS_MAX {
            if let Some(result) = self.read_local(attempt).await? {
                return Ok(result);
            }
            tokio::task::yield_now().await;
        }
        Err(Error::new(Code::Overloaded, "the execution changes too fast to be read; retry the request"))
    }
}

fn declared_query(definition: &Definition, query: &str) -> Result<Expression> {
    definition.queries.get(query).cloned().ok_or_else(|| {
        let declared = declared(definition.queries.keys());
        Error::new(Code::UnknownQuery, format!("the workflow declares no query {query:?}; it has: {declared}"))
    })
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

fn evaluate<E: Environment>(
    shard: &Shard<E>,
    id: &Arc<str>,
    position: Position,
    select: &impl Fn(&Definition) -> Result<Expression>,
) -> Result<Evaluation> {
    let (run, rows) = load_run(&shard.context.group, &shard.context.definitions, id)?;
    let expression = select(run.definition())?;
    let facts = run.facts(shard.context.group.now_ms());
    let value = block_in_place(|| BlockScope::root(facts).query(&expression));
    // Check for read errors, because the expression treats an unreadable row as a missing one.
    if let Some(failure) = rows.failure() {
        return Err(of_storage(failure));
    }
    let value = value.map_err(|error| Error::new(Code::ExpressionError, error.message))?;
    Ok(Evaluation { value, position, finished: facts.state.is_over() })
}

/// The newest run and its row source, which records read failures.
fn load_run<E: Environment>(
    group: &Group<E>,
    definitions: &Definitions<E>,
    id: &Arc<str>,
) -> Result<(Run, Arc<dyn ReadRows>)> {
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
