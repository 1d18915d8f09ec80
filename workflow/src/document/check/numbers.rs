//! Warnings about unquoted YAML scalars, such as `01067` or `1.10`, that are parsed as numbers and so lose their
//! original spelling.

use serde_json::Value as Json;

use super::Report;
use super::types::Shapes;
use crate::contract::Shape;
use crate::document::marked::{Marked, Notation};
use crate::document::outline::{BlockOwner, Outline};
use crate::document::yaml::shortened;
use crate::value::pointer::join;

/// Words that mark a field name as an amount of money. A number such as `19.90` in such a field gets no warning about
/// its lost trailing zero, because that is the usual way to write money.
const MONEY: [&str; 10] = ["amount", "balance", "cost", "discount", "fee", "limit", "price", "rate", "tax", "total"];

/// Checks the numbers in the data that a document sends, such as inputs and results. Settings such as `jitter` are
/// skipped, because they cannot be meant as strings.
pub(super) fn check<'a>(outline: &Outline<'_>, json: &'a Json, shapes: &Shapes<'a>, report: &mut Report) {
    let mut field = |node: &Marked, path: &str, keys: &[&str], schema: Option<&'a Json>| {
        let Some(node) = keys.iter().try_fold(node, |node, key| node.get(key)) else { return };
        let path = keys.iter().fold(path.to_owned(), |path, key| join(&path, key));
        data(node, &path, schema.and_then(|schema| shapes.of(schema)).as_ref(), report);
    };
    for block in &outline.blocks {
        let Some(node) = block.node else { continue };
        field(node, &block.path, &["result"], json.get("output").filter(|_| block.home == BlockOwner::Root));
    }
    for step in &outline.steps {
        let undo = step.node.get("compensate").map(|undo| (undo, join(&step.path, "compensate")));
        for (action, path) in [(step.node, step.path.clone())].into_iter().chain(undo) {
            let task = action.get("task").and_then(Marked::text).unwrap_or_default();
            field(action, &path, &["input"], json["tasks"][task].get("input"));
            field(action, &path, &["signal", "payload"], None);
        }
        field(step.node, &step.path, &["fail", "details"], None);
        field(step.node, &step.path, &["continue_as_new", "input"], json.get("input"));
    }
}

/// Checks the numbers in the `default`, `const` and `enum` of one subschema.
pub(super) fn check_schema(schema: &Marked, path: &str, report: &mut Report) {
    // Ignore a `type` list with 10 or more entries, which cannot be valid.
    let kinds = schema.get("type").filter(|kinds| kinds.items().len() < 10);
    let declared = serde_json::json!({ "type": kinds.map(Marked::to_json) });
    for keyword in ["default", "const", "enum"] {
        let Some(node) = schema.get(keyword) else { continue };
        let (path, shape) = (join(path, keyword), Shape::of(&declared));
        match keyword {
            "enum" => {
                (0..).zip(node.items()).for_each(|(at, item)| data(item, &join(&path, at), shape.as_ref(), report))
            }
            _ => data(node, &path, shape.as_ref(), report),
        }
    }
}

fn data(node: &Marked, path: &str, shape: Option<&Shape<'_>>, report: &mut Report) {
    if report.has_warned_enough() {
        return;
    }
    if let Notation::Number(written) = &node.notation
        && is_suspect(written, path, shape.and_then(Shape::kind))
    {
        let (written, number) = (shortened(written), node.to_json());
        let message =
            format!("`{written}` is read as the number {number}; write \"{written}\" for a string, or write {number}");
        report.warn(node.place, path, message);
    }
    let items = shape.and_then(Shape::items);
    for (index, item) in node.items().iter().enumerate() {
        data(item, &join(path, index), items.as_ref(), report);
    }
    for entry in node.entries() {
        let member = shape.and_then(|shape| shape.property(&entry.key));
        data(&entry.value, &join(path, &entry.key), member.as_ref(), report);
    }
}

/// True if a number is written like a postcode, phone number, hash or version. `kind` is its type in the contract.
fn is_suspect(written: &str, path: &str, kind: Option<&str>) -> bool {
    let digits = written.strip_prefix('-').unwrap_or(written);
    let has_prefix = matches!(digits.as_bytes(), [b'+', ..] | [b'0', b'0'..=b'9' | b'x' | b'o', ..]);
    let is_fraction = digits.contains('.');
    let mut keys = path.rsplit('/').filter(|key| !matches!(*key, "default" | "const" | "enum"));
    let mut name = || keys.find(|key| key.parse::<usize>().is_err()).unwrap_or_default().to_ascii_lowercase();
    match (kind, digits.find(['e', 'E'])) {
        (Some("number" | "integer"), _) => false,
        _ if has_prefix => true,
        (Some("string"), Some(_)) => true,
        // Suspect only an exponent that looks like part of a hash. `1e6` and `2.5e-3` are ordinary scientific notation.
        (_, Some(exponent)) => exponent > 1 && digits.bytes().all(|byte| !b".+-".contains(&byte)),
        _ if !is_fraction || !digits.ends_with('0') => false,
        (Some("string"), _) => true,
        _ if digits.ends_with(".0") => name().contains("version"),
        _ => {
            let name = name();
            !MONEY.iter().any(|word| name.contains(word))
        }
    }
}
