//! Stores the attributes that steps set. Their index rows and the run's record change in the commit of the events.

use std::collections::BTreeMap;

use bytes::Bytes;
use orbit_raft::Write;
use workflow::internal::working::{Event, Recorded};
use workflow::internal::{attribute_update, evolve_attributes};
use workflow::value::{Payload, Value};

use super::ExecutionActorState;
use crate::error::Result;
use crate::storage::read::state::attributes;
use crate::storage::search_index::{self, ListPosition};

/// The form of attributes in a run's record.
pub(super) fn encode(attributes: &BTreeMap<String, Value>) -> Bytes {
    if attributes.is_empty() {
        return Bytes::new();
    }
    let values = attributes.iter().map(|(name, value)| (name.as_str(), value.clone()));
    Payload::from(Value::map(values)).as_str().to_owned().into()
}

impl ExecutionActorState {
    /// Applies the updates in `events`. The index must already have the attributes of a run that they create.
    pub(super) fn update_attributes(&mut self, events: &[Recorded], writes: &mut Vec<Write>) -> Result<()> {
        if events.iter().all(|recorded| attribute_update(&recorded.event).is_none()) {
            return Ok(());
        }
        self.load_attributes()?;
        let Some(loaded) = &self.loaded else { return Ok(()) };
        let mut values = match (events.first().map(|recorded| &recorded.event), &loaded.notes.attributes) {
            (Some(Event::WorkflowCreated(created)), _) => created.attributes.clone(),
            (_, Some(updated)) => attributes(updated)?,
            _ => attributes(&self.stored_record(loaded.number)?.attributes)?,
        };
        let place = ListPosition::new(loaded.run.state().head.first_created_at_ms, &self.id);
        let before = search_index::attribute_rows(&values, None, &place);
        events.iter().for_each(|recorded| evolve_attributes(&mut values, &recorded.event));
        let after = search_index::attribute_rows(&values, None, &place);
        search_index::move_rows(&before, &after, writes);
        let Some(loaded) = &mut self.loaded else { return Ok(()) };
        if let Some(keys) = &mut loaded.attributes {
            keys.retain(|key| !before.contains(key));
            keys.extend(after);
        }
        loaded.notes.attributes = Some(encode(&values));
        loaded.notes.is_changed = true;
        Ok(())
    }
}
