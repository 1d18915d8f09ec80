//! Mutable attributes (L1).

use super::support::*;

const DECLARED: &str = "attributes:
  owner: {type: string, value: execution.id}
  stage: {type: string, mutable: true, value: '\"new\"'}
  due: {type: time, mutable: true}
";

fn with(steps: &str) -> String {
    format!("{DECLARED}steps: [{steps}]\n")
}

#[test]
fn step_may_set_only_mutable_attributes_to_their_type() {
    for (update, cause) in [
        ("{owner: me}", "`mutable: true`"),
        ("{stgae: a}", "`mutable: true`"),
        ("{stage: 5}", "takes a string"),
        ("{stage: [a]}", "takes a string"),
        ("{due: '2030-01-01T00:00:00Z'}", "ms since 1970"),
        ("{}", "at least one"),
        ("{stage: '${steps.nope.output}'}", "unknown step"),
    ] {
        let told = fault(&with(&format!("{{id: a, set_attributes: {update}}}")));
        assert!(told.contains(cause), "{update}: {told}");
    }
    assert!(
        fault("attributes: {a: {type: string, mutable: false}}\nsteps: [{id: a, sleep: 1s}]\n").contains("`value`")
    );
}

#[test]
fn update_sets_and_clears_attributes_or_fails_as_a_whole() {
    let steps = with(
        "{id: a, set_attributes: {stage: null, due: 5}},
         {id: b, after: [a], set_attributes: {due: 6, stage: '${input.to}'}}",
    );
    shows(&steps, "input: {to: done}, expect: {status: completed, attributes: {owner: x, stage: done, due: 6}}");
    shows(
        &steps,
        "input: {to: 7}, expect: {status: failed, error: EXPRESSION_ERROR, attributes: {stage: null, due: 5}}",
    );
}
