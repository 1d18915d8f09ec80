//! The released entry point of replay.

use super::event::working_history;
use crate::definition::Definition;
use crate::definition::extras::DefinitionExtras;
use crate::event::Recorded;
use crate::replay::{Difference, Error, Replayed, replayer};
use crate::working::{self, Migration, ReplayError};

/// Replays the history of a run, event by event. Each event is decided by a full walk over all open nodes, so a
/// successful replay also shows that the work queue that wrote the history missed nothing, and that its batches could
/// have been split anywhere. In a run with many units, the full walk runs only periodically and a work queue decides in
/// between, so that replay time stays linear in the length of the history.
///
/// Tokens may lack their random part, as in the API's responses. The rules never read it.
///
/// # Errors
/// The first [`Difference`], or the history is incomplete or belongs to another definition or rules version.
pub fn replay(definition: &Definition, execution_id: &str, history: &[Recorded]) -> Result<Replayed, Error> {
    with_migrations(definition, &[], execution_id, history)
}

pub(super) fn with_migrations(
    definition: &Definition,
    migrations: &[Migration],
    execution_id: &str,
    history: &[Recorded],
) -> Result<Replayed, Error> {
    let extras = DefinitionExtras::rebuild(definition);
    let history = working_history(history);
    replayer::replay(definition, &extras, migrations, execution_id, &history).map_err(|error| match error {
        ReplayError::History(error) => error,
        ReplayError::Difference(found) => Error::Difference(Box::new(Difference {
            seq: found.seq,
            expected: found.expected.and_then(working::Event::into_released),
            recorded: found.recorded.and_then(working::Event::into_released),
        })),
    })
}
