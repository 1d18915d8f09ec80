//! Finds the lists of `for` steps that a corrected input changes. Idempotency keys go by index, so an item may change
//! only at an index that had no effect.

use std::collections::BTreeMap;

use crate::decide::facts::Facts;
use crate::key::{self, Key};
use crate::state::Status;
use crate::value::Payload;

/// The lists that differ from the recorded ones.
#[derive(Debug, Default)]
pub(crate) struct ListChanges {
    /// The new items by the key of their `for`, outer steps first.
    pub(crate) lists: BTreeMap<Key, Vec<Payload>>,
    /// The items that replace recorded ones in steps that have not succeeded, by the key of their element.
    pub(crate) items: BTreeMap<Key, Payload>,
}

impl<'a> Facts<'a> {
    /// The item of the element at `key`.
    pub(crate) fn item(&self, key: &str) -> Option<&'a Payload> {
        self.new_items.and_then(|items| items.get(key)).or_else(|| self.state.items.get(key))
    }

    pub(crate) fn list_changes(&self) -> ListChanges {
        let mut changes = ListChanges::default();
        let old = Facts { new_input: None, new_items: None, ..*self };
        for (key, unit) in self.new_input.iter().flat_map(|_| self.state.units.iter()) {
            let new = Facts { new_items: Some(&changes.items), ..*self };
            let list = unit.fan_out.as_ref().and_then(|_| new.evaluate_list(key));
            let Some(list) = list.filter(|list| Some(list) != old.evaluate_list(key).as_ref()) else { continue };
            let changed = self.changed_elements(key, &list).filter(|_| unit.status != Status::Succeeded);
            changes.items.extend(changed.filter_map(|(element, item)| Some((element, item?.clone()))));
            changes.lists.insert(key.clone(), list);
        }
        changes
    }

    /// The elements whose item differs from that in `list`, with the new one. Those that the list lacks come last,
    /// from the end.
    pub(crate) fn changed_elements<'l>(
        &self,
        step: &str,
        list: &'l [Payload],
    ) -> impl Iterator<Item = (Key, Option<&'l Payload>)> {
        let total = self.unit(step).and_then(|unit| unit.fan_out.as_ref()).map_or(0, |fan_out| fan_out.total);
        let listed = (0..).zip(list).map(move |(index, item)| (key::element(step, index), Some(item)));
        let dropped = (list.len() as u32..total).rev().map(move |index| (key::element(step, index), None));
        listed
            .chain(dropped)
            .filter(|(key, item)| self.state.items.get(key).map(Payload::value) != item.map(Payload::value))
    }

    /// `None` if the evaluation fails.
    fn evaluate_list(&self, key: &Key) -> Option<Vec<Payload>> {
        let for_each = self.step(key)?.for_each.as_ref()?;
        let mut items = Vec::new();
        loop {
            let chunk = self.with_walk(|walk| walk.fan_out_event(key, for_each, Some(items.len()))).ok()?;
            items.extend(chunk.items);
            if !chunk.more {
                return Some(items);
            }
        }
    }
}
