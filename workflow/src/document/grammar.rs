//! The grammar of a document (L1): its fields and their shapes.
//!
//! This table has three users: [`super::check::shape`] validates against it, [`super::normal_form`] writes each value
//! in its canonical form, and error messages list what it allows.

/// A field of an object.
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) shape: Shape,
    pub(super) required: bool,
}

/// The expected form of a value.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    /// A string of at most this many characters.
    Text(usize),
    /// A name that matches a pattern.
    Name(Form),
    /// Semantic version without build metadata.
    Version,
    /// A [`Shape::Version`], or `latest`.
    VersionOrLatest,
    Boolean,
    /// A whole number in this range.
    Integer(i64, i64),
    /// A number in this range.
    Real(f64, f64),
    /// `1h30m` or a number of ms; also `${…}` if [`Evaluated`] allows it.
    Duration(Evaluated),
    /// RFC 3339, ms since 1970, or `${…}`.
    Moment,
    /// Bare CEL.
    Expression,
    /// A string that may contain `${…}`.
    Splice,
    /// A name of this form, or `${…}` that yields one.
    NameOrSplice(Form),
    /// Any JSON, whose strings may contain `${…}`.
    Template,
    /// A JSON Schema.
    Schema,
    /// One of these words. The first is the default, which is not stored.
    Choice(&'static [&'static str]),
    /// `on_failure`: a word or a list of rules.
    FailureRules,
    /// A number or `${…}`.
    Concurrency,
    /// A number, a percentage, `all` or `${…}`.
    MaxFailures,
    /// A priority, null or `${…}`.
    Priority,
    /// A fairness key, null or a string with `${…}`.
    FairnessKey,
    /// An object of these fields.
    Object(&'static [Field]),
    /// A map whose keys are names of this form.
    Named(Form, &'static Shape),
    /// A list without duplicates.
    List(&'static Shape),
    /// A single value, or a non-empty list.
    OneOrList(&'static Shape),
    /// Steps of a block.
    Steps,
    /// Metadata that may accompany a stored normal form. The compiler accepts such a field and discards it.
    Metadata,
}

/// `Yes` if a duration may be a `${…}`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Evaluated {
    No,
    Yes,
}

/// Forms of names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// `[a-z0-9][a-z0-9._-]{0,99}`
    Workflow,
    /// `[A-Za-z0-9][A-Za-z0-9._-]{0,99}`
    Task,
    /// `[a-z_][a-z0-9_]{0,63}`
    Id,
    /// `[A-Z][A-Z0-9_]{0,63}`
    Code,
    /// A loop variable: `[A-Za-z_][A-Za-z0-9_]{0,63}`
    Variable,
    /// The name of a signal sent to another workflow. The pattern is the same as for [`Form::Id`].
    Signal,
}

impl Form {
    /// The form as a regular expression, for messages and the JSON Schema.
    pub(super) fn pattern(self) -> &'static str {
        match self {
            Form::Workflow => "[a-z0-9][a-z0-9._-]{0,99}",
            Form::Task => "[A-Za-z0-9][A-Za-z0-9._-]{0,99}",
            Form::Id | Form::Signal => "[a-z_][a-z0-9_]{0,63}",
            Form::Code => "[A-Z][A-Z0-9_]{0,63}",
            Form::Variable => "[A-Za-z_][A-Za-z0-9_]{0,63}",
        }
    }

    pub(super) fn fits(self, text: &str) -> bool {
        let (first, _) = self.letters();
        let mut bytes = text.bytes();
        bytes.next().is_some_and(first) && bytes.all(|byte| self.letters().1(byte)) && text.len() <= self.length_max()
    }

    /// Predicates for the first byte and for the following bytes.
    fn letters(self) -> (BytePredicate, BytePredicate) {
        match self {
            Form::Workflow => (lower_digit, |b| lower_digit(b) || b"._-".contains(&b)),
            Form::Task => (|b| b.is_ascii_alphanumeric(), |b| b.is_ascii_alphanumeric() || b"._-".contains(&b)),
            Form::Id | Form::Signal => (|b| b.is_ascii_lowercase() || b == b'_', |b| lower_digit(b) || b == b'_'),
            Form::Code => (|b| b.is_ascii_uppercase(), |b| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_'),
            Form::Variable => (|b| b.is_ascii_alphabetic() || b == b'_', |b| b.is_ascii_alphanumeric() || b == b'_'),
        }
    }

    fn length_max(self) -> usize {
        match self {
            Form::Workflow | Form::Task => 100,
            Form::Id | Form::Signal | Form::Code | Form::Variable => 64,
        }
    }
}

pub(crate) fn is_step_id(text: &str) -> bool {
    Form::Id.fits(text)
}

/// A predicate for one byte of a name.
type BytePredicate = fn(u8) -> bool;

fn lower_digit(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

const fn may(name: &'static str, shape: Shape) -> Field {
    Field { name, shape, required: false }
}

const fn must(name: &'static str, shape: Shape) -> Field {
    Field { name, shape, required: true }
}

const WAIT: Shape = Shape::Duration(Evaluated::Yes);
const FIXED: Shape = Shape::Duration(Evaluated::No);

/// The document itself.
pub(super) const DOCUMENT: Shape = Shape::Object(&[
    may("ir_version", Shape::Text(20)),
    must("name", Shape::Name(Form::Workflow)),
    must("version", Shape::Version),
    may("description", Shape::Text(10_000)),
    may("timeout", FIXED),
    may("retention", FIXED),
    may("retain_open_items", Shape::Boolean),
    may("stable_keys", Shape::Boolean),
    may("input", Shape::Schema),
    may("output", Shape::Schema),
    may("check_formats", Shape::Boolean),
    may("attributes", Shape::Named(Form::Id, &Shape::Object(ATTRIBUTE))),
    may("expected_failures", Shape::List(&Shape::Name(Form::Code))),
    may("priority", Shape::Priority),
    may("fairness_key", Shape::FairnessKey),
    may("cancel_grace", FIXED),
    may("on_failure", Shape::Choice(&["fail", "suspend"])),
    may("tasks", Shape::Named(Form::Task, &Shape::Object(TASK_CONTRACT))),
    may("functions", Shape::Named(Form::Task, &Shape::Object(FUNCTION_CONTRACT))),
    may("workflows", Shape::Named(Form::Workflow, &Shape::Object(&[must("version", Shape::Version)]))),
    may("signals", Shape::Named(Form::Id, &Shape::Schema)),
    may("queries", Shape::Named(Form::Id, &Shape::Expression)),
    must("steps", Shape::Steps),
    may("result", Shape::Template),
    may("done_when", Shape::Expression),
    may("handlers", Shape::Object(HANDLERS)),
    may("definition_hash", Shape::Metadata),
    may("source", Shape::Metadata),
    may("source_map", Shape::Metadata),
]);

const ATTRIBUTE: &[Field] = &[
    // The first entry of a `Choice` is its default value. `type` has no default, so that entry is empty.
    must("type", Shape::Choice(&["", "string", "integer", "number", "boolean", "time"])),
    may("value", Shape::Expression),
    may("mutable", Shape::Boolean),
];

const TASK_CONTRACT: &[Field] =
    &[must("version", Shape::Version), may("input", Shape::Schema), may("output", Shape::Schema)];

const FUNCTION_CONTRACT: &[Field] = &[
    must("version", Shape::Version),
    may("input", Shape::Schema),
    may("output", Shape::Schema),
    may("uses", Shape::Object(FUNCTION_USES)),
];

const FUNCTION_USES: &[Field] = &[
    may("tasks", Shape::List(&Shape::Name(Form::Task))),
    may("workflows", Shape::List(&Shape::Name(Form::Workflow))),
    may("signals", Shape::List(&Shape::Name(Form::Id))),
    may("keyed_signals", Shape::List(&Shape::Name(Form::Id))),
    may("sends", Shape::List(&Shape::Name(Form::Signal))),
];

const HANDLERS: &[Field] = &[
    may("failure", Shape::Steps),
    may("cancel", Shape::Steps),
    may("timeout", Shape::Steps),
    may("exit", Shape::Steps),
    may("event", Shape::Named(Form::Id, &Shape::Steps)),
];

/// The fields of all step kinds. [`super::check::kinds`] checks that a step has only the fields that its kind allows.
pub(super) const STEP: &[Field] = &[
    must("id", Shape::Name(Form::Id)),
    may("task", Shape::NameOrSplice(Form::Task)),
    may("workflow", Shape::Object(CHILD)),
    may("await", Shape::Object(AWAIT)),
    may("sleep", WAIT),
    may("sleep_until", Shape::Moment),
    may("compute", Shape::Expression),
    may("signal", Shape::Object(SIGNAL)),
    may("steps", Shape::Steps),
    may("fail", Shape::Object(FAIL)),
    may("continue_as_new", Shape::Object(&[must("input", Shape::Template), may("version", Shape::VersionOrLatest)])),
    may("function", Shape::Name(Form::Task)),
    may("set_attributes", Shape::Named(Form::Id, &Shape::Template)),
    may("reply_to", Shape::Name(Form::Id)),
    may("when", Shape::Expression),
    may("after", Shape::List(&Shape::Name(Form::Id))),
    may("depends_on", Shape::List(&Shape::Name(Form::Id))),
    may("on_failure", Shape::FailureRules),
    may("for", Shape::Object(FOR)),
    may("repeat", Shape::Object(REPEAT)),
    may("deadline", WAIT),
    may("on_deadline", Shape::Choice(&["fail", "continue"])),
    may("retry", Shape::Object(RETRY)),
    may("compensate", Shape::Object(COMPENSATE)),
    may("input", Shape::Template),
    may("language", Shape::Text(64)),
    may("timeout", WAIT),
    may("queue_timeout", WAIT),
    may("heartbeat_timeout", WAIT),
    may("result", Shape::Template),
    may("done_when", Shape::Expression),
    may("cancel_grace", FIXED),
];

const CHILD: &[Field] = &[must("name", Shape::NameOrSplice(Form::Workflow)), may("version", Shape::Version)];

const AWAIT: &[Field] = &[
    must("signal", Shape::OneOrList(&Shape::Name(Form::Id))),
    may("key", Shape::Splice),
    may("where", Shape::Expression),
    may("until", Shape::Expression),
    may("timeout", WAIT),
    may("on_timeout", Shape::Choice(&["fail", "continue"])),
];

const SIGNAL: &[Field] = &[
    must("execution", Shape::Splice),
    must("name", Shape::NameOrSplice(Form::Signal)),
    may("payload", Shape::Template),
];

const FAIL: &[Field] =
    &[must("code", Shape::Name(Form::Code)), may("message", Shape::Splice), may("details", Shape::Template)];

const FOR: &[Field] = &[
    must("each", Shape::Expression),
    may("as", Shape::Name(Form::Variable)),
    may("concurrency", Shape::Concurrency),
    may("max_failures", Shape::MaxFailures),
    may("done_when", Shape::Expression),
];

const REPEAT: &[Field] = &[
    must("until", Shape::Expression),
    may("delay", WAIT),
    may("multiplier", Shape::Real(1.0, 1_000.0)),
    may("max_delay", WAIT),
    may("max", Shape::Integer(1, 10_000)),
];

const RETRY: &[Field] = &[
    may("max_attempts", Shape::Integer(1, 10_000)),
    may("initial_delay", WAIT),
    may("multiplier", Shape::Real(1.0, 1_000.0)),
    may("max_delay", WAIT),
    may("jitter", Shape::Real(0.0, 1.0)),
    may("non_retryable", Shape::List(&Shape::Name(Form::Code))),
];

const COMPENSATE: &[Field] = &[
    may("task", Shape::NameOrSplice(Form::Task)),
    may("workflow", Shape::Object(CHILD)),
    may("signal", Shape::Object(SIGNAL)),
    may("input", Shape::Template),
    may("language", Shape::Text(64)),
    may("timeout", WAIT),
    may("queue_timeout", WAIT),
    may("heartbeat_timeout", WAIT),
    may("retry", Shape::Object(RETRY)),
    may("always", Shape::Boolean),
    may("on_failure", Shape::Choice(&["fail", "suspend"])),
];

/// One rule in the list form of `on_failure`.
pub(super) const FAILURE_RULE: &[Field] =
    &[may("when", Shape::Expression), must("then", Shape::Choice(&["", "fail", "continue", "suspend"]))];

/// The shorthand values of `on_failure`.
pub(super) const ON_FAILURE: &[&str] = &["fail", "continue", "suspend"];

/// Maximum nesting of blocks, not counting the root.
pub(super) const DEPTH_MAX: usize = 8;

/// Maximum steps of a document, at all depths.
pub(super) const STEPS_MAX: usize = 1_000;

/// Maximum duration: a hundred years of 366 days.
pub(crate) const DURATION_MS_MAX: u64 = 100 * 366 * 86_400_000;

/// Tasks that Orbit executes itself.
pub const BUILT_IN_TASKS: [&str; 1] = ["orbit.http.request"];
