//! An index of a long `anyOf` or `oneOf` whose branches are constants.
//!
//! Validation skips the branches that cannot match. They are still charged, because histories record which payloads
//! were too costly.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::budget::text_steps;
use super::graph::{Keyword, NodeId};
use super::unique::compare;
use crate::collect::CollectTree;

/// Maximum branches that are tried one by one.
pub(super) const SCANNED_BRANCHES_MAX: usize = 8;

pub(super) struct Constants {
    /// Each constant with the position of its branch, in order of both.
    sorted: Vec<(Json, usize)>,
    /// The cost of all branches before each position, for a scalar and for an array or object.
    steps_before: Vec<[usize; 2]>,
}

impl Constants {
    /// The indexes of a schema's unions, by their last branch.
    pub(super) fn of_unions(nodes: &[Box<[Keyword]>]) -> BTreeMap<NodeId, Self> {
        let index = |keyword: &Keyword| match keyword {
            Keyword::AnyOf(branches) | Keyword::OneOf(branches) if branches.len() > SCANNED_BRANCHES_MAX => {
                Some((*branches.last()?, Self::of(nodes, branches)?))
            }
            _ => None,
        };
        nodes.iter().flatten().filter_map(index).collect_tree()
    }

    fn of(nodes: &[Box<[Keyword]>], branches: &[NodeId]) -> Option<Self> {
        let (mut sorted, mut steps_before) = (Vec::new(), vec![[0, 0]]);
        for (position, branch) in branches.iter().enumerate() {
            let [Keyword::Assertions(assertions)] = &*nodes[*branch] else { return None };
            sorted.push((assertions.constant.clone()?, position));
            // Entering a subschema costs one step.
            let (steps, [scalar, container]) = (|value| 1 + assertions.steps(&value), steps_before[position]);
            steps_before.push([scalar + steps(Json::Null), container + steps(Json::Array(Vec::new()))]);
        }
        sorted.sort_by(|(left, _), (right, _)| compare(left, right, &mut 0));
        Some(Self { sorted, steps_before })
    }

    /// Among the last `count` branches: the number of leading ones that differ from `value`, and their cost.
    pub(super) fn mismatches(&self, value: &Json, count: usize) -> (usize, usize) {
        let (from, order) = (self.sorted.len() - count, |constant: &Json| compare(constant, value, &mut 0));
        let at = self.sorted.partition_point(|(constant, position)| order(constant).then(position.cmp(&from)).is_lt());
        let found = self.sorted.get(at).filter(|(constant, _)| order(constant).is_eq());
        let to = found.map_or(self.sorted.len(), |(_, position)| *position);
        let class = usize::from(value.is_array() || value.is_object());
        let of_text = value.as_str().map_or(0, |text| text_steps(text) - 1) * (to - from);
        (to - from, self.steps_before[to][class] - self.steps_before[from][class] + of_text)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::compile::compile;
    use super::super::{CompileBudget, Formats, Graph, Instance, Limits, Patterns, Validation};
    use super::*;

    fn graph(keyword: &str, branches: impl Iterator<Item = Json>) -> Graph {
        let schema = json!({keyword: branches.collect::<Json>()});
        compile(&schema, Formats::Ignored, &mut Patterns::new(&mut CompileBudget::default())).unwrap()
    }

    #[test]
    fn union_of_constants_applies_only_the_matching_branch() {
        for keyword in ["anyOf", "oneOf"] {
            let graph = graph(keyword, (0..900).map(|n| json!({"const": {"a": n}, "title": "t"})));
            let mut validation = Validation::new(&graph, Limits::CURRENT);
            assert_eq!(validation.is_valid(graph.root, Instance::of(&json!({"a": 450}))), Ok(true));
            assert_eq!(validation.applied, 2);
        }
    }

    #[test]
    fn index_changes_no_verdict_and_no_cost() {
        let long = "x".repeat(700);
        let scalars = json!([0, -0.0, 1.0, 1, 1.5, 9_007_199_254_740_992.0, 9_007_199_254_740_993_u64, u64::MAX, null]);
        let others = json!([true, "", "a", "a", long, [], [1], [1.0], [long], {}, {"a": 1, "b": [2, 3]}, false]);
        let values: Vec<_> = [&scalars, &others].into_iter().flat_map(|list| list.as_array().unwrap()).collect();
        let branch =
            |(n, value)| if n % 5 == 0 { json!({"const": value, "type": "number"}) } else { json!({"const": value}) };
        for (keyword, constants) in values.windows(12).flat_map(|window| [("anyOf", window), ("oneOf", window)]) {
            let [indexed, mut scanned] = [(); 2].map(|()| graph(keyword, constants.iter().enumerate().map(branch)));
            assert!(scanned.constants.pop_first().is_some());
            for (value, steps) in values.iter().flat_map(|value| (0..200).map(move |steps| (value, steps))) {
                let outcome = |graph: &Graph| {
                    let mut validation = Validation::new(graph, Limits { steps, ..Limits::CURRENT });
                    let verdict = validation.is_valid(graph.root, Instance::of(value));
                    verdict.map(|is_valid| (is_valid, validation.budget.steps_left()))
                };
                assert_eq!(outcome(&indexed), outcome(&scanned), "{keyword} {value} {steps}");
            }
        }
    }
}
