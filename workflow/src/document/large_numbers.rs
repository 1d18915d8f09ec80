//! Numbers beyond 2^53. A document may have them only in its schemas, where tools write the bounds of 64-bit types.

use super::fault::Fault;
use super::marked::{BEYOND_INTEGER_MAX, Marked, Tree};
use crate::value::large_number::has_large_number;
use crate::value::pointer::join;

/// Refuses the first large number outside a schema. `path` leads from the document to `node`.
pub(super) fn check(node: &Marked, path: &mut Vec<String>) -> Result<(), Fault> {
    if may_be_schema(path) {
        return Ok(());
    }
    if matches!(node.tree, Tree::Integer(_) | Tree::Number(..)) && has_large_number(&node.to_json()) {
        let pointer = path.iter().fold(String::new(), |pointer, segment| join(&pointer, segment));
        return Err(Fault::new(node.place, pointer, BEYOND_INTEGER_MAX));
    }
    let items = node.items().iter().enumerate().map(|(index, item)| (index.to_string(), item));
    for (segment, child) in items.chain(node.entries().iter().map(|entry| (entry.key.clone(), &entry.value))) {
        path.push(segment);
        check(child, path)?;
        path.pop();
    }
    Ok(())
}

fn may_be_schema(path: &[String]) -> bool {
    let is_contract = |field: &str| matches!(field, "input" | "output");
    match path {
        // An extension field is not stored, and may hold the anchor of a schema.
        [field] => is_contract(field) || field.starts_with("x-"),
        [field, _] => field == "signals",
        [tasks, _, field] => tasks == "tasks" && is_contract(field),
        _ => false,
    }
}
