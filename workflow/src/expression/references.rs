//! The names that an expression references.

use std::collections::{BTreeMap, BTreeSet};

/// The names in an expression, used for checks at registration and for dependencies. Each map gives the offset of the
/// first use, in characters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct References {
    /// Free variables, including `steps` and `execution`. Loop variables are not included.
    pub variables: BTreeMap<String, usize>,
    /// Steps referenced as `steps.<id>` or `steps['<id>']`.
    pub steps: BTreeMap<String, usize>,
    /// Functions, methods and macros that are called.
    pub functions: BTreeMap<String, usize>,
    /// Members of `execution` that are read.
    pub execution_fields: BTreeSet<String>,
    /// Members of `input` that are read.
    pub input_members: BTreeMap<String, usize>,
    /// Members of steps that are read, as (step, member).
    pub step_members: BTreeMap<(String, String), usize>,
    /// Members read from a unit: the `x` in `steps.<id>.units[i].x`.
    pub unit_members: BTreeMap<String, usize>,
    /// Steps for which a member of `output` is read.
    pub output_members: BTreeMap<String, usize>,
    /// Strings that a `status` is compared with.
    pub statuses: BTreeMap<String, usize>,
    /// Steps whose `output` is read.
    pub step_outputs: BTreeMap<String, usize>,
    /// Steps whose missing output the expression handles: it reads their `status` or `error`, compares part of their
    /// output with `==`, `!=` or `in`, or passes it to `coalesce` or `has`.
    pub guarded_steps: BTreeSet<String>,
}
