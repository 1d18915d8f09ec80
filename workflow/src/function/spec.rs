//! The settings of an added step. They are data: no text in them is ever evaluated.

use std::sync::LazyLock;

use serde::Deserialize;

use crate::definition::extras::{StepExtras, StepRef};
use crate::definition::function::FunctionUses;
use crate::definition::{
    Await, Block, Compensate, Deadline, DurationSpec, FailureRule, Kind, OnExpiry, OnFailure, Repeat, Retry,
    SignalSpec, Step, Task, UndoAction,
};
use crate::document::{BUILT_IN_TASKS, DURATION_MS_MAX};
use crate::expression::{Expression, Template};
use crate::value::Value;

/// Maximum size of a spec's JSON.
const SPEC_BYTES_MAX: usize = 8 << 10;

/// Stands in for every input, because the rules read those from the step's row.
static NULL: LazyLock<Template> = LazyLock::new(|| Template::literal(Value::Null));
static IS_DONE: LazyLock<Option<Expression>> = LazyLock::new(|| Expression::compile("output.done").ok());

/// The step of every activation. A failure of the code suspends it, so that nothing is compensated.
pub(crate) static ACTIVATION: LazyLock<CompiledStep> =
    LazyLock::new(|| StepSpec { suspend: true, ..StepSpec::default() }.compile("", 0));

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AddedKind {
    #[default]
    Task,
    Inline,
    Workflow,
    Signal,
    Await,
    Sleep,
    SleepUntil,
    Value,
    Publish,
    Attributes,
    Reply,
    ContinueAsNew,
    Scope,
    Race,
    Repeat,
}

impl AddedKind {
    pub(crate) fn is_block(self) -> bool {
        matches!(self, Self::Scope | Self::Race | Self::Repeat)
    }

    pub(crate) fn is_effect(self) -> bool {
        matches!(self, Self::Task | Self::Inline | Self::Workflow | Self::Signal)
    }

    /// True if the step succeeds at once, and only records its input.
    pub(crate) fn is_value(self) -> bool {
        matches!(self, Self::Value | Self::Publish | Self::Attributes | Self::Reply | Self::ContinueAsNew)
    }
}

/// Whether the effect of an abandoned step may still exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Abandoned {
    InEffect,
    NoEffect,
}

/// `docs/function-protocol.md` describes the fields.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct StepSpec {
    pub kind: AddedKind,
    pub target: String,
    pub digest: String,
    pub source: String,
    pub(crate) excerpt: String,
    /// The user's key, of which the step's key has only a hash.
    pub label: Option<String>,
    /// True for a wait whose signal goes back to the buffer if it has no effect.
    pub returns_signal: bool,
    /// The step with the first result that the code had yet to get when it added this one.
    pub first_unseen: Option<String>,
    /// The worker's build, if its code agrees with all finished blocks.
    pub build_id: String,
    /// The time of a `value` in the origin of a rerun.
    pub kept_at_ms: Option<u64>,
    /// True for a failed scope whose outcome was unknown in the origin of a rerun.
    pub kept_unknown: bool,
    /// Set if, in the origin of a rerun, a block ended without this step or one around it.
    pub kept_abandoned: Option<Abandoned>,
    execution: Option<String>,
    pub key: Option<String>,
    ms: Option<u64>,
    language: Option<String>,
    timeout_ms: Option<u64>,
    queue_timeout_ms: Option<u64>,
    heartbeat_timeout_ms: Option<u64>,
    deadline_ms: Option<u64>,
    retry: Option<RetrySpec>,
    suspend: bool,
    pub compensate: Option<Box<StepSpec>>,
    always: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RetrySpec {
    max_attempts: Option<u32>,
    initial_delay_ms: Option<u64>,
    multiplier: Option<f64>,
    max_delay_ms: Option<u64>,
    jitter: Option<f64>,
    non_retryable: Vec<String>,
}

/// An added step in the form that the rules know.
#[derive(Debug)]
pub(crate) struct CompiledStep {
    pub spec: StepSpec,
    step: Step,
    extras: StepExtras,
}

impl CompiledStep {
    pub(crate) fn step_ref(&self) -> StepRef<'_> {
        StepRef { step: &self.step, extras: &self.extras }
    }
}

pub(crate) fn require(holds: bool, message: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(message()) }
}

impl StepSpec {
    /// Reads a spec from a worker. A recorded one is not validated again.
    pub(crate) fn parse(json: &str, uses: &FunctionUses) -> Result<Self, String> {
        require(json.len() <= SPEC_BYTES_MAX, || format!("its settings exceed {SPEC_BYTES_MAX} bytes"))?;
        require(json.starts_with('{'), || "its settings are not an object".into())?;
        let spec: Self = serde_json::from_str(json).map_err(|error| format!("its settings are invalid: {error}"))?;
        require(!spec.always, || "only a compensation can have `always`".into())?;
        spec.check(uses)?;
        if let Some(undo) = &spec.compensate {
            let is_call = matches!(undo.kind, AddedKind::Task | AddedKind::Workflow);
            require(is_call && undo.compensate.is_none() && undo.deadline_ms.is_none(), || {
                "a compensation is a task or a workflow, without a deadline or a compensation".into()
            })?;
            require(!undo.is_built_in(), || {
                "a built-in task cannot read the input of a compensation; wrap it in a workflow".into()
            })?;
            undo.check(uses)?;
        }
        Ok(spec)
    }

    /// True if the step only waits, records a value or contains others.
    pub(crate) fn is_passive(&self) -> bool {
        let waits = matches!(self.kind, AddedKind::Await | AddedKind::Sleep | AddedKind::SleepUntil);
        waits || self.kind == AddedKind::Value || self.kind.is_block() && self.compensate.is_none()
    }

    /// True for the record of a late step that the code has skipped.
    pub(crate) fn is_skipped(&self) -> bool {
        self.kind == AddedKind::Value && self.digest == "skipped"
    }

    /// True for a clock reading by code that is handling a signal.
    pub(crate) fn is_read_by_handler(&self) -> bool {
        self.kind == AddedKind::Value && self.excerpt == "handler"
    }

    /// The time at which a sleep ends, or a wait times out.
    pub(crate) fn due_ms(&self, started_at_ms: u64) -> Option<u64> {
        match self.kind {
            AddedKind::SleepUntil => self.ms,
            AddedKind::Sleep => Some(started_at_ms.saturating_add(self.ms?)),
            AddedKind::Await => Some(started_at_ms.saturating_add(self.timeout_ms?)),
            _ => None,
        }
    }

    fn is_built_in(&self) -> bool {
        self.kind == AddedKind::Task && BUILT_IN_TASKS.contains(&self.target.as_str())
    }

    fn check(&self, uses: &FunctionUses) -> Result<(), String> {
        self.check_fields()?;
        self.check_ranges()?;
        let (list, names) = match self.kind {
            AddedKind::Task => ("tasks", &uses.tasks),
            AddedKind::Workflow => ("workflows", &uses.workflows),
            AddedKind::Signal => ("sends", &uses.sends),
            AddedKind::Await if self.key.is_some() => ("keyed_signals", &uses.keyed_signals),
            AddedKind::Await => ("signals", &uses.signals),
            AddedKind::Reply => return Ok(()),
            _ => return require(self.target.is_empty(), || "this kind of step has no `target`".into()),
        };
        require(names.contains(&self.target), || {
            format!(
                "`{:.100}` is not in the function's `uses.{list}`; add it in a new version, and migrate",
                self.target
            )
        })
    }

    fn check_fields(&self) -> Result<(), String> {
        let is = |kind| self.kind == kind;
        let is_task = is(AddedKind::Task) || is(AddedKind::Inline);
        let acts = self.kind.is_effect();
        let (waits, sleeps) = (is(AddedKind::Await), is(AddedKind::Sleep) || is(AddedKind::SleepUntil));
        for (field, is_set, is_allowed) in [
            ("execution", self.execution.is_some(), is(AddedKind::Signal)),
            ("key", self.key.is_some(), waits),
            ("returns_signal", self.returns_signal, waits),
            ("ms", self.ms.is_some(), sleeps),
            ("language", self.language.is_some(), is(AddedKind::Task) && !self.is_built_in()),
            ("timeout_ms", self.timeout_ms.is_some(), is_task || waits),
            ("queue_timeout_ms", self.queue_timeout_ms.is_some(), is_task),
            ("heartbeat_timeout_ms", self.heartbeat_timeout_ms.is_some(), is_task),
            ("deadline_ms", self.deadline_ms.is_some(), acts || waits || self.kind.is_block()),
            ("kept_at_ms", self.kept_at_ms.is_some(), false),
            ("kept_unknown", self.kept_unknown, false),
            ("kept_abandoned", self.kept_abandoned.is_some(), false),
            ("retry", self.retry.is_some(), acts),
            ("suspend", self.suspend, acts || waits),
            ("compensate", self.compensate.is_some(), acts || is(AddedKind::Scope)),
        ] {
            require(is_allowed || !is_set, || format!("this kind of step has no `{field}`"))?;
        }
        require(!sleeps || self.ms.is_some(), || "`ms` is missing".into())?;
        require(!is(AddedKind::Signal) || self.execution.is_some(), || "`execution` is missing".into())
    }

    /// The ranges are those of a document.
    fn check_ranges(&self) -> Result<(), String> {
        let retry = self.retry.clone().unwrap_or_default();
        let sleep = self.ms.filter(|_| self.kind == AddedKind::Sleep);
        let timeouts = [self.timeout_ms, self.queue_timeout_ms, self.heartbeat_timeout_ms, self.deadline_ms];
        let mut durations = timeouts.into_iter().chain([sleep, retry.initial_delay_ms, retry.max_delay_ms]).flatten();
        let rules = [
            (durations.all(|ms| ms <= DURATION_MS_MAX), "a duration is at most 100 years"),
            (retry.max_attempts.is_none_or(|it| (1..=10_000).contains(&it)), "`max_attempts` is from 1 to 10000"),
            (retry.multiplier.is_none_or(|it| (1.0..=1_000.0).contains(&it)), "`multiplier` is from 1 to 1000"),
            (retry.jitter.is_none_or(|it| (0.0..=1.0).contains(&it)), "`jitter` is from 0 to 1"),
            (self.language.as_ref().is_none_or(|it| is_runtime(it)), "`language` has 1 to 64 printable characters"),
            (self.excerpt.len().max(self.source.len()) <= 512, "`excerpt` and `source` have at most 512 bytes"),
            (self.build_id.len() <= 64, "`build_id` has at most 64 bytes"),
        ];
        rules.into_iter().try_for_each(|(holds, rule)| require(holds, || rule.into()))
    }

    pub(crate) fn compile(self, id: &str, position: u32) -> CompiledStep {
        let until = IS_DONE.clone().filter(|_| self.kind == AddedKind::Repeat);
        let then = if self.suspend { OnFailure::Suspend } else { OnFailure::Continue };
        let step = Step {
            id: id.to_owned(),
            parent: None,
            position,
            depends_on: Vec::new(),
            dependents: Vec::new(),
            when: None,
            kind: self.released_kind(),
            for_each: None,
            repeat: until.map(|until| Repeat {
                until,
                delay: None,
                multiplier: None,
                max_delay: None,
                max: Some(u32::MAX),
            }),
            retry: self.retry(),
            deadline: fixed(self.deadline_ms).map(|after| Deadline { after, on_deadline: OnExpiry::Fail }),
            on_failure: vec![FailureRule { when: None, then }],
            compensate: self.compensate.as_deref().map(Self::compensation),
        };
        let reply_to = (self.kind == AddedKind::Reply).then(|| self.target.clone());
        let extras = StepExtras { correlation_key: self.key.as_deref().map(text), reply_to, ..StepExtras::default() };
        CompiledStep { spec: self, step, extras }
    }

    fn released_kind(&self) -> Kind {
        let ms = self.ms.unwrap_or(0);
        match self.kind {
            AddedKind::Task | AddedKind::Inline => Kind::Task(self.task()),
            AddedKind::Workflow => Kind::Workflow { name: text(&self.target), version: None, input: NULL.clone() },
            AddedKind::Signal => Kind::Signal(SignalSpec {
                execution: text(self.execution.as_deref().unwrap_or_default()),
                name: text(&self.target),
                payload: NULL.clone(),
            }),
            AddedKind::Await => Kind::Await(Await {
                signals: vec![self.target.clone()],
                several: false,
                accept: None,
                until: None,
                timeout: fixed(self.timeout_ms),
                on_timeout: OnExpiry::Fail,
            }),
            AddedKind::SleepUntil => Kind::SleepUntil(Template::literal(Value::from(ms))),
            AddedKind::Scope | AddedKind::Race | AddedKind::Repeat => Kind::Steps(Block::default()),
            // A value succeeds before its kind is looked at.
            AddedKind::Sleep
            | AddedKind::Value
            | AddedKind::Publish
            | AddedKind::Attributes
            | AddedKind::Reply
            | AddedKind::ContinueAsNew => Kind::Sleep(DurationSpec::Fixed(ms)),
        }
    }

    fn task(&self) -> Task {
        Task {
            name: text(&self.target),
            input: NULL.clone(),
            language: self.language.clone(),
            timeout: fixed(self.timeout_ms),
            queue_timeout: fixed(self.queue_timeout_ms),
            heartbeat_timeout: fixed(self.heartbeat_timeout_ms),
        }
    }

    fn retry(&self) -> Option<Retry> {
        self.retry.clone().map(|retry| Retry {
            max_attempts: retry.max_attempts,
            initial_delay: fixed(retry.initial_delay_ms),
            multiplier: retry.multiplier,
            max_delay: fixed(retry.max_delay_ms),
            jitter: retry.jitter,
            non_retryable: retry.non_retryable,
        })
    }

    fn compensation(&self) -> Compensate {
        let action = match self.released_kind() {
            Kind::Workflow { name, version, input } => UndoAction::Workflow { name, version, input },
            _ => UndoAction::Task(self.task()),
        };
        Compensate { action, retry: self.retry(), always: self.always, suspend_on_failure: self.suspend }
    }
}

fn is_runtime(name: &str) -> bool {
    (1..=64).contains(&name.len()) && !name.contains(char::is_control)
}

fn text(text: &str) -> Template {
    Template::literal(Value::from(text))
}

fn fixed(ms: Option<u64>) -> Option<DurationSpec> {
    ms.map(DurationSpec::Fixed)
}
