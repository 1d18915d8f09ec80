//! Tests of the language reference: documents, expressions, scheduling, keys, events, error codes and test cases
//! (L1–L3, L11–L13, L15). `tests/language-index.md` maps the rules to the tests.

mod attributes;
mod default_on_failure;
mod dispatch_order;
mod durations_and_names;
mod error_codes;
mod events;
mod expression_scope;
mod expressions;
mod field_effects;
mod keyed_histories;
mod keyed_waits;
mod keys;
mod large_integers;
mod next_version;
mod payloads;
mod running_work;
mod scheduling;
mod step_attributes;
mod step_kinds;
mod support;
mod test_cases;
mod top_level_fields;
