//! The released API, as wrappers around the [working types](crate::working). Each item is re-exported at its released
//! path. The engine uses none of them.
//!
//! A wrapper receives only a [`Definition`], so it rebuilds the extras from the normal form. Most wrappers cannot fail,
//! so a released document under rules 1 must never lead to a newer event or row.

use std::sync::Arc;

use crate::definition::Definition;
use crate::definition::extras::DefinitionExtras;
use crate::working::LoadedDefinition;

pub(crate) mod case;
pub(crate) mod decide;
pub(crate) mod event;
pub(crate) mod internal;
pub(crate) mod replay;
pub(crate) mod run;
pub(crate) mod state;

fn loaded(definition: Arc<Definition>) -> Arc<LoadedDefinition> {
    Arc::new(LoadedDefinition { extras: DefinitionExtras::rebuild(&definition), definition })
}
