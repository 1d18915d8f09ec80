//! The draft of JSON Schema that the `$schema` at a schema's root selects.

use referencing::Draft;
use serde_json::Value as Json;

pub(super) const DEFAULT: &str = "https://json-schema.org/draft/2020-12/schema";

/// The draft of a whole schema, or `None` if it is unknown.
pub(super) fn of(root: &Json) -> Option<Draft> {
    let Some(declared) = root.get("$schema") else { return Some(Draft::Draft202012) };
    match Draft::Draft202012.detect(root) {
        older @ (Draft::Draft4 | Draft::Draft6 | Draft::Draft7 | Draft::Draft201909) => Some(older),
        _ => (declared.as_str()?.trim_end_matches('#') == DEFAULT).then_some(Draft::Draft202012),
    }
}

/// True for the drafts before 2020-12, in which `items` may be a list.
pub(super) fn is_older(root: &Json) -> bool {
    of(root).is_some_and(|draft| draft != Draft::Draft202012)
}

/// True if a subschema's other keywords are ignored because it has a `$ref`, as they are up to draft 7.
pub(super) fn is_only_reference(draft: Draft, part: &Json) -> bool {
    matches!(draft, Draft::Draft4 | Draft::Draft6 | Draft::Draft7) && part.get("$ref").is_some()
}

/// The pointer of each constraint that an older draft ignores, with a message.
pub(crate) fn ignored_keywords(root: &Json) -> Vec<(String, String)> {
    let Some(draft) = of(root).filter(|draft| *draft != Draft::Draft202012) else { return Vec::new() };
    let is_constraint = |keyword: &&String| {
        let is_annotation = keyword.starts_with('$') || keyword.starts_with("content") || *keyword == "definitions";
        !is_annotation && Draft::Draft202012.is_known_keyword(keyword)
    };
    let mut found = Vec::new();
    super::schema::each(root, &mut |pointer, part| {
        for keyword in part.as_object().into_iter().flat_map(serde_json::Map::keys).filter(is_constraint) {
            let cause = match () {
                // A workflow's input is closed with this keyword in every draft.
                () if pointer.is_empty() && keyword == "unevaluatedProperties" => continue,
                () if !draft.is_known_keyword(keyword) => "does not have it",
                () if is_only_reference(draft, part) => "ignores keywords beside `$ref`",
                () => continue,
            };
            let message =
                format!("`{keyword}` has no effect, because the draft in `$schema` {cause}; use a newer draft");
            found.push((format!("{pointer}/{keyword}"), message));
        }
    });
    found
}

/// Advice to append to the error at `pointer`, if the value there belongs to an older draft.
pub(super) fn hint(root: &Json, pointer: &str) -> &'static str {
    match (pointer.rsplit('/').next(), root.pointer(pointer)) {
        (Some("exclusiveMinimum" | "exclusiveMaximum"), Some(Json::Bool(_))) => {
            "; write the bound itself, or for a schema from OpenAPI 3.0, set `$schema` to \
             http://json-schema.org/draft-04/schema#"
        }
        _ => "",
    }
}
