//! The released API, as wrappers around the [working types](crate::working). Each item is re-exported at its released
//! path. The engine uses none of them.
//!
//! A wrapper receives only a [`Definition`], so it rebuilds the extras from the normal form. Most wrappers cannot fail,
//! so a released document under rules 1 must never lead to a newer event or row.

use std::sync::Arc;

use crate::definition::Definition;
use crate::definition::extras::DefinitionExtras;
use crate::event::Recorded;
use crate::replay::{Difference, Error, Replayed, replayer};
use crate::working::{self, LoadedDefinition, Migration, ReplayError};

pub(crate) mod case;
pub(crate) mod decide;
pub(crate) mod event;
pub(crate) mod internal;
pub(crate) mod run;
pub(crate) mod state;

fn loaded(definition: Arc<Definition>) -> Arc<LoadedDefinition> {
    Arc::new(LoadedDefinition { extras: DefinitionExtras::rebuild(&definition), definition })
}

pub(crate) fn replay(
    definition: &Definition,
    migrations: &[Migration],
    execution_id: &str,
    history: &[Recorded],
) -> Result<Replayed, Error> {
    let (extras, history) = (DefinitionExtras::rebuild(definition), event::working_history(history));
    replayer::replay(definition, &extras, migrations, execution_id, &history).map_err(|error| match error {
        ReplayError::History(error) => error,
        ReplayError::Difference(found) => Error::Difference(Box::new(Difference {
            seq: found.seq,
            expected: found.expected.and_then(working::Event::into_released),
            recorded: found.recorded.and_then(working::Event::into_released),
        })),
    })
}
