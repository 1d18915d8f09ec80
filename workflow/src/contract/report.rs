//! Describes why a value is invalid.
//!
//! A failed `anyOf` or `oneOf` is reported together with the violations in the branch that came closest to matching. In
//! a recursive union, following those branches ends at the innermost invalid value. The nested unions on the way to
//! that value are not reported.

use std::collections::{BTreeSet, HashSet};

use jsonschema::error::ValidationErrorKind;
use serde_json::Value as Json;

use super::assertions::Assertions;
use super::budget::{Exceeded, Limits, text_steps};
use super::graph::{Keyword, NodeId};
use super::schema::escaped;
use super::validate::{Flow, Instance, Stop, Validation};
use super::{MESSAGE_MAX, VALUE_FAULTS_MAX, ValueFault, short};

/// Maximum characters of a fault's path. Property names can be as long as the payload.
const PATH_MAX: usize = 4_096;
/// Maximum number of (reference, value) pairs that the report remembers in order to visit each only once. Beyond this
/// number, visits may be repeated until the budget runs out.
const VISITS_MAX: usize = 400_000;
/// The cost of storing one missing property, in budget steps.
const MISSING_STEPS: usize = 32;

/// The position of a value in the payload.
pub(super) enum Path<'p> {
    Root,
    Child(&'p Path<'p>, Segment<'p>),
    /// The name of a property of this object.
    PropertyName(&'p Path<'p>),
}

#[derive(Clone, Copy)]
pub(super) enum Segment<'p> {
    Name(&'p str),
    Index(usize),
}

impl Path<'_> {
    fn pointer(&self) -> String {
        let mut pointer = String::new();
        self.write(&mut pointer);
        pointer
    }

    fn write(&self, pointer: &mut String) {
        match self {
            Self::Root => {}
            Self::PropertyName(object) => object.write(pointer),
            Self::Child(parent, segment) => {
                parent.write(pointer);
                pointer.push('/');
                pointer.push_str(&match segment {
                    Segment::Name(name) => escaped(name),
                    Segment::Index(index) => index.to_string(),
                });
            }
        }
    }
}

/// A keyword that a value violates.
#[derive(Clone, Copy)]
pub(super) enum Violation<'a> {
    False,
    Assertions(&'a Assertions),
    Pattern(&'a str),
    UniqueItems,
    Additional(&'a [&'a str]),
    Unevaluated(&'a [&'a str]),
    UnevaluatedItems(usize),
    Contains { min: u64, max: u64 },
    NoBranch(&'static str),
    SeveralBranches,
    Not(&'a str),
}

impl Violation<'_> {
    /// The messages for this violation. They call the value `subject` instead of quoting it, because it may be secret.
    fn messages(self, value: &Json, subject: &str) -> Vec<String> {
        vec![match self {
            Self::Assertions(assertions) => {
                let errors = assertions.errors(value).take(VALUE_FAULTS_MAX);
                return errors.map(|error| error.masked_with(subject).to_string()).collect();
            }
            Self::False => format!("False schema does not allow {subject}"),
            Self::Pattern(pattern) => format!("{subject} does not match \"{pattern}\""),
            Self::UniqueItems => format!("{subject} has non-unique elements"),
            Self::Additional(names) => format!("Additional properties are not allowed ({})", unexpected(names)),
            Self::Unevaluated(names) => format!("Unevaluated properties are not allowed ({})", unexpected(names)),
            Self::UnevaluatedItems(1) => "Unevaluated items are not allowed (1 item)".to_owned(),
            Self::UnevaluatedItems(count) => format!("Unevaluated items are not allowed ({count} items)"),
            Self::Contains { min: 1, max: u64::MAX } => format!("None of {subject} are valid under the given schema"),
            Self::Contains { min, max: u64::MAX } => {
                format!("{subject} needs at least {min} items that match `contains`")
            }
            Self::Contains { min, max } => format!("{subject} needs {min} to {max} items that match `contains`"),
            Self::NoBranch(keyword) => {
                format!("{subject} is not valid under any of the schemas listed in the '{keyword}' keyword")
            }
            Self::SeveralBranches => {
                format!("{subject} is valid under more than one of the schemas listed in the 'oneOf' keyword")
            }
            Self::Not(schema) => format!("{schema} is not allowed for {subject}"),
        }]
    }
}

fn unexpected(names: &[&str]) -> String {
    let quoted: Vec<_> = names.iter().take(MESSAGE_MAX).map(|name| format!("'{name}'")).collect();
    format!("{} {} unexpected", quoted.join(", "), if names.len() == 1 { "was" } else { "were" })
}

/// The errors collected while a schema is applied to a value.
#[derive(Default)]
pub(super) struct Report {
    faults: Vec<ValueFault>,
    /// If set, the walk collects only missing required properties, each as the pointer of the object and a name.
    missing: Option<BTreeSet<(String, String)>>,
    /// References that have already been reported, as (target, instance id, `in_branch`).
    visited: HashSet<(NodeId, usize, bool)>,
    /// True while reporting errors inside the branch of an `anyOf` or `oneOf` that came closest to matching.
    in_branch: bool,
}

impl Report {
    pub(super) fn is_first_visit(&mut self, target: NodeId, instance: usize) -> bool {
        let visit = (target, instance, self.in_branch);
        if self.visited.len() < VISITS_MAX { self.visited.insert(visit) } else { !self.visited.contains(&visit) }
    }
}

/// A measure of how far a value is from matching a branch of an `anyOf` or `oneOf`. Distances are compared field by
/// field, in declaration order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    /// Failures of `type`, `const` and `enum` on the value itself.
    wrong_kind: usize,
    /// Failures of `const` and `enum` on the value's properties.
    wrong_tags: usize,
    /// Failures of other assertions, such as `required`.
    other: usize,
}

impl Distance {
    fn add(&mut self, more: Self) {
        self.wrong_kind += more.wrong_kind;
        self.wrong_tags += more.wrong_tags;
        self.other += more.other;
    }
}

impl Validation<'_> {
    /// Collects the first validation errors of an invalid value. If the budget runs out, returns the errors found so
    /// far.
    pub(super) fn faults(mut self, value: &Json) -> Vec<ValueFault> {
        let _ = self.apply(self.graph.root, Instance { path: Some(&Path::Root), ..Instance::of(value) });
        if self.report.faults.is_empty() {
            return vec![ValueFault { path: String::new(), message: "this does not match the schema".to_owned() }];
        }
        self.report.faults
    }

    /// Finds the missing required properties, except those inside an `anyOf` or `oneOf`. The work is subtracted from
    /// `limits`.
    pub(super) fn missing(mut self, value: &Json, limits: &mut Limits) -> Result<BTreeSet<(String, String)>, Exceeded> {
        self.report.missing = Some(BTreeSet::new());
        let flow = self.apply(self.graph.root, Instance { path: Some(&Path::Root), ..Instance::of(value) });
        (limits.steps, limits.pattern_work) = (self.budget.steps_left(), self.pattern_work);
        match flow {
            Err(Stop::Exceeded(exceeded)) => Err(exceeded),
            Ok(()) | Err(Stop::Invalid) => Ok(self.report.missing.unwrap_or_default()),
        }
    }

    /// Handles a violation. Stops validating if the caller only needs to know whether the value is valid; otherwise
    /// adds the violation to the report.
    pub(super) fn violation(&mut self, instance: Instance<'_>, violation: Violation<'_>) -> Flow {
        let Some(path) = instance.path else { return Err(Stop::Invalid) };
        if let Violation::Assertions(assertions) = violation {
            self.budget.spend(assertions.error_steps(instance.value))?;
        }
        match (self.report.missing.is_some(), violation) {
            (false, _) => self.add_faults(path, instance.value, violation),
            (true, Violation::Assertions(assertions)) => self.add_missing(path, instance.value, assertions),
            (true, _) => Ok(()),
        }
    }

    #[inline(never)] // keeps its locals out of the recursion's stack frames
    fn add_faults(&mut self, path: &Path<'_>, value: &Json, violation: Violation<'_>) -> Flow {
        let subject = if matches!(path, Path::PropertyName(_)) { short(value.to_string()) } else { "this".to_owned() };
        let pointer: String = path.pointer().chars().take(PATH_MAX).collect();
        for message in violation.messages(value, &subject) {
            self.report.faults.push(ValueFault { path: pointer.clone(), message: short(message) });
            if self.report.faults.len() == VALUE_FAULTS_MAX {
                return Err(Stop::Invalid);
            }
        }
        Ok(())
    }

    #[inline(never)] // as above
    fn add_missing(&mut self, path: &Path<'_>, value: &Json, assertions: &Assertions) -> Flow {
        for error in assertions.errors(value) {
            if let ValidationErrorKind::Required { property: Json::String(name) } = error.kind() {
                let pointer = path.pointer();
                self.budget.spend(MISSING_STEPS + pointer.len() / 2 + text_steps(name) * MISSING_STEPS / 2)?;
                self.report.missing.get_or_insert_default().insert((pointer, name.clone()));
            }
        }
        Ok(())
    }

    /// Reports an `anyOf` or `oneOf` in which no branch matches.
    pub(super) fn no_branch(&mut self, keyword: &'static str, branches: &[NodeId], instance: Instance<'_>) -> Flow {
        if instance.path.is_none() || self.report.missing.is_some() {
            return self.violation(instance, Violation::NoBranch(keyword));
        }
        let is_nested = self.report.in_branch;
        if !is_nested {
            self.violation(instance, Violation::NoBranch(keyword))?;
        }
        match self.closest(branches, instance)? {
            (distance, Some(branch)) if distance.wrong_kind == 0 => {
                self.report.in_branch = true;
                let flow = self.apply(branch, instance);
                self.report.in_branch = is_nested;
                flow
            }
            _ if is_nested => self.violation(instance, Violation::NoBranch(keyword)),
            _ => Ok(()),
        }
    }

    /// Finds the branch that comes closest to matching the value. Returns its distance and the branch, or no branch if
    /// several are equally close.
    fn closest(&mut self, branches: &[NodeId], instance: Instance<'_>) -> Result<(Distance, Option<NodeId>), Exceeded> {
        let mut closest = (Distance { wrong_kind: usize::from(u16::MAX), ..Distance::default() }, None);
        for branch in branches {
            let distance = self.distance(*branch, instance)?;
            if distance <= closest.0 {
                closest = (distance, (distance < closest.0).then_some(*branch));
            }
        }
        Ok(closest)
    }

    /// The distance of a value from one branch. Looks only at the value and its direct properties.
    fn distance(&mut self, node: NodeId, instance: Instance<'_>) -> Result<Distance, Exceeded> {
        self.budget.enter()?;
        let (graph, mut distance) = (self.graph, Distance::default());
        for keyword in &graph.nodes[node] {
            match keyword {
                Keyword::False => distance.wrong_kind += 1,
                Keyword::Assertions(assertions) => distance.add(self.failures(assertions, instance.value)?.0),
                Keyword::Properties(properties) => {
                    for (name, value) in instance.value.as_object().into_iter().flatten() {
                        self.budget.spend_on(name)?;
                        if let Some(schema) = properties.named.get(name) {
                            distance.wrong_tags += self.wrong_tags(*schema, value)?;
                        }
                    }
                }
                Keyword::AllOf(parts) => {
                    for part in parts {
                        distance.add(self.distance(*part, instance)?);
                    }
                }
                Keyword::AnyOf(branches) | Keyword::OneOf(branches) => {
                    distance.add(self.closest(branches, instance)?.0)
                }
                Keyword::Ref(target) if self.open_reference(*target, instance)? => {
                    distance.add(self.distance(*target, instance)?);
                    self.close_reference();
                }
                _ => {}
            }
        }
        self.budget.leave();
        Ok(distance)
    }

    /// The failures of `const` and `enum` in a property's schema, or in the schema that it refers to.
    fn wrong_tags(&mut self, node: NodeId, value: &Json) -> Result<usize, Exceeded> {
        let graph = self.graph;
        let target = graph.nodes[node].iter().find_map(|keyword| match keyword {
            Keyword::Ref(target) => Some(*target),
            _ => None,
        });
        let mut wrong = 0;
        for assertions in [node].into_iter().chain(target).filter_map(|node| graph.assertions(node)) {
            wrong += self.failures(assertions, value)?.1;
        }
        Ok(wrong)
    }

    /// Checks `value` against `assertions`. Returns its distance, and the number of `const` and `enum` failures.
    #[inline(never)] // as above
    fn failures(&mut self, assertions: &Assertions, value: &Json) -> Result<(Distance, usize), Exceeded> {
        self.budget.spend(assertions.error_steps(value))?;
        let (mut distance, mut tags) = (Distance::default(), 0);
        for error in assertions.errors(value) {
            match error.kind() {
                ValidationErrorKind::Constant { .. } | ValidationErrorKind::Enum { .. } => tags += 1,
                ValidationErrorKind::Type { .. } => distance.wrong_kind += 1,
                _ => distance.other += 1,
            }
        }
        distance.wrong_kind += tags;
        Ok((distance, tags))
    }
}
