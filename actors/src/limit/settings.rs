//! Validates the settings of a limit and normalizes them, so that equivalent requests compare equal.

use std::collections::BTreeMap;

use orbit_wire::api as pb;
use orbit_wire::engine::{Capacity, LimitRecord, WhenFull};
use workflow::expression::Expression;
use workflow::expression::text::parse_duration_ms;
use workflow::internal::CollectTree;

pub(crate) use super::rate::rate_text;
use super::rate::{duration_text, parse_rate};
use super::{KEY_BYTES_MAX, Limit};
use crate::error::{Code, Error, Result};

const NAME_MAX: usize = 100;
pub(crate) const NAME_RULE: &str = "1 to 100 characters of A-Z a-z 0-9 - _ . beginning with a letter or digit";
const OVERRIDES_MAX: usize = 1_000;
/// Maximum concurrency and burst.
const COUNT_MAX: u32 = 1_000_000;
const DURATION_DAYS_MAX: u64 = 365;
const QUOTED_BYTES_MAX: usize = 100;
const EXECUTION_FIELDS: [&str; 7] = ["id", "run", "workflow", "version", "started_at", "scheduled_at", "parent_id"];
const POLICIES: [(&str, WhenFull); 4] = [
    ("queue", WhenFull::Queue),
    ("skip", WhenFull::Skip),
    ("cancel_running", WhenFull::CancelRunning),
    ("debounce", WhenFull::Debounce),
];

pub(crate) fn check_name(name: &str) -> Result<()> {
    if is_name(name) { Ok(()) } else { refused(format!("a limit name must have {NAME_RULE}")) }
}

/// Reads settings into a record without id, revision and times. An empty string counts as absent.
pub(crate) fn parse(settings: &pb::LimitSettings) -> Result<LimitRecord> {
    let (task, workflow) = (given(&settings.task), given(&settings.workflow));
    check_target(task, workflow)?;
    check_within(settings)?;
    if settings.key_per_run() && workflow.and(given(&settings.key)).is_none() {
        return refused("`key_per_run` needs `workflow` and `key`");
    }
    if settings.fair() && task.is_none() {
        return refused("`fair` needs `task`; a workflow limit keeps the order of creation");
    }
    let values =
        pb::LimitOverride { concurrency: settings.concurrency, rate: settings.rate.clone(), burst: settings.burst };
    let timing = timing(settings)?;
    let default = match timing.quiet_period_ms {
        Some(_) if values == pb::LimitOverride::default() => Capacity::default(),
        _ => capacity(&values, &Capacity::default())?,
    };
    Ok(LimitRecord {
        task: task.map(str::to_owned),
        workflow: workflow.map(str::to_owned),
        key: given(&settings.key).map(key_expression).transpose()?,
        capacity: Some(Capacity { burst: default.burst.filter(|burst| *burst != 1), ..default }),
        overrides: overrides(settings, &default)?,
        when_full: when_full(settings)?.into(),
        key_per_run: settings.key_per_run(),
        fair: settings.fair(),
        within: given(&settings.within).map(str::to_owned),
        locked: settings.locked(),
        ..timing
    })
}

/// Reads the durations into an otherwise empty record.
fn timing(settings: &pb::LimitSettings) -> Result<LimitRecord> {
    let read = |field: &str, text| {
        let Some(text) = given(text) else { return Ok(None) };
        let ms = parse_duration_ms(&text.trim().to_ascii_lowercase());
        match ms.filter(|ms| (1..=DURATION_DAYS_MAX * 86_400_000).contains(ms)) {
            None => {
                refused(format!("`{field}` is {}; expected a duration from 1ms to {DURATION_DAYS_MAX}d", quoted(text)))
            }
            ms => Ok(ms),
        }
    };
    let quiet_period_ms = read("quiet_period", &settings.quiet_period)?;
    let max_delay_ms = read("max_delay", &settings.max_delay)?;
    let queue_timeout_ms = read("queue_timeout", &settings.queue_timeout)?;
    let debounces = when_full(settings)? == WhenFull::Debounce;
    refused(if debounces && quiet_period_ms.is_none() {
        "debounce needs `quiet_period`"
    } else if !debounces && quiet_period_ms.or(max_delay_ms).is_some() {
        "`quiet_period` and `max_delay` need a workflow limit whose `when_full` is debounce"
    } else if max_delay_ms.is_some() && max_delay_ms < quiet_period_ms {
        "`max_delay` must be at least `quiet_period`"
    } else if queue_timeout_ms.is_some() && given(&settings.task).is_some() {
        "`queue_timeout` needs `workflow`; for a task, set it on the step"
    } else if queue_timeout_ms.is_some() && queue_timeout_ms <= quiet_period_ms {
        "`queue_timeout` must be longer than `quiet_period`"
    } else {
        return Ok(LimitRecord { quiet_period_ms, max_delay_ms, queue_timeout_ms, ..LimitRecord::default() });
    })
}

/// The API form of a limit, without its usage.
pub(crate) fn view(limit: &Limit) -> pb::Limit {
    let values = |capacity: &Capacity| pb::LimitOverride {
        concurrency: capacity.concurrency,
        rate: capacity.rate.as_ref().map(rate_text),
        burst: capacity.burst,
    };
    let record = &limit.record;
    let pb::LimitOverride { concurrency, rate, burst } = values(&record.capacity.unwrap_or_default());
    let settings = pb::LimitSettings {
        task: record.task.clone(),
        workflow: record.workflow.clone(),
        key: record.key.clone(),
        key_per_run: record.key_per_run.then_some(true),
        fair: record.fair.then_some(true),
        within: record.within.clone(),
        locked: record.locked.then_some(true),
        quiet_period: record.quiet_period_ms.map(duration_text),
        max_delay: record.max_delay_ms.map(duration_text),
        queue_timeout: record.queue_timeout_ms.map(duration_text),
        concurrency,
        rate,
        burst,
        when_full: POLICIES.iter().find(|(_, policy)| *policy == record.when_full()).map(|(name, _)| (*name).into()),
        overrides: record.overrides.iter().map(|(key, capacity)| (key.clone(), values(capacity))).collect_tree(),
    };
    pb::Limit {
        name: limit.name.clone(),
        settings: Some(settings),
        revision: record.revision,
        created_at_ms: record.created_at_ms,
        updated_at_ms: record.updated_at_ms,
        usage: None,
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    text.len() <= NAME_MAX
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

fn check_target(task: Option<&str>, workflow: Option<&str>) -> Result<()> {
    let is_pattern = |text: &str| text == "*" || is_name(text.strip_suffix('*').unwrap_or(text));
    match (task, workflow) {
        (None, None) => refused("a limit needs `task` or `workflow`"),
        (Some(_), Some(_)) => refused("`task` cannot be combined with `workflow`; a task limit covers all workflows"),
        (Some(task), None) if !is_pattern(task) => refused(format!(
            "`task` is {}; expected a task name, or its beginning followed by *, such as payments.*",
            quoted(task)
        )),
        (None, Some(name)) if !is_pattern(name) || name.bytes().any(|byte| byte.is_ascii_uppercase()) => refused(
            format!("`workflow` is {}; expected one workflow name, of a-z 0-9 - _ . or a prefix and *", quoted(name)),
        ),
        _ => Ok(()),
    }
}

fn check_within(settings: &pb::LimitSettings) -> Result<()> {
    match given(&settings.within) {
        Some(_) if given(&settings.task).is_none() => refused("`within` needs `task`"),
        Some(pattern) if check_target(None, Some(pattern)).is_err() => {
            refused(format!("`within` is {}; expected a workflow name, or a prefix and *", quoted(pattern)))
        }
        _ => Ok(()),
    }
}

/// Checks a key expression, and returns it without the `${…}` that a document would have around it.
fn key_expression(text: &str) -> Result<String> {
    let text = text.trim();
    let bare = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or(text).trim();
    let expression = Expression::compile(bare)
        .or_else(|error| refused(format!("`key` is invalid at character {}: {error}", error.offset + 1)))?;
    let names = expression.references();
    if let Some(name) = names.variables.keys().find(|name| !["input", "execution"].contains(&name.as_str())) {
        let name = quoted(name);
        return refused(format!("`key` uses {name}; it may use only `input` and `execution`, as in input.customer"));
    }
    if let Some(field) = names.execution_fields.iter().find(|field| !EXECUTION_FIELDS.contains(&field.as_str())) {
        let (field, known) = (quoted(field), EXECUTION_FIELDS.join(", "));
        return refused(format!("`key` reads {field} of `execution`; it may read {known}"));
    }
    Ok(bare.to_owned())
}

/// Reads the values of a limit, or those of an override whose limit has the values `inherited`.
fn capacity(values: &pb::LimitOverride, inherited: &Capacity) -> Result<Capacity> {
    let read = |text: &str| parse_rate(text).or_else(|advice| refused(format!("`rate` is {}; {advice}", quoted(text))));
    let (concurrency, rate, burst) = (values.concurrency, given(&values.rate).map(read).transpose()?, values.burst);
    if concurrency.is_some_and(|concurrency| concurrency > COUNT_MAX) {
        return refused(format!("`concurrency` must be from 0 to {COUNT_MAX}"));
    }
    match burst {
        Some(burst) if !(1..=COUNT_MAX).contains(&burst) => refused(format!("`burst` must be from 1 to {COUNT_MAX}")),
        Some(_) if rate.or(inherited.rate).is_none() => refused("`burst` needs `rate`"),
        None if concurrency.is_none() && rate.is_none() => refused("give `concurrency`, `rate` or both"),
        _ => Ok(Capacity { concurrency, rate, burst }),
    }
}

fn overrides(settings: &pb::LimitSettings, default: &Capacity) -> Result<BTreeMap<String, Capacity>> {
    let count = settings.overrides.len();
    if count > OVERRIDES_MAX {
        return refused(format!("`overrides` has {count} keys; the maximum is {OVERRIDES_MAX}"));
    }
    if count > 0 && given(&settings.key).is_none() {
        return refused("`overrides` needs `key`");
    }
    let read = |(key, values): (&String, &pb::LimitOverride)| match capacity(values, default) {
        _ if key.len() > KEY_BYTES_MAX => {
            refused(format!("a key in `overrides` has {} bytes; the maximum is {KEY_BYTES_MAX}", key.len()))
        }
        Ok(capacity) => Ok((key.clone(), capacity)),
        Err(error) => refused(format!("override {}: {}", quoted(key), error.message)),
    };
    settings.overrides.iter().map(read).collect()
}

fn when_full(settings: &pb::LimitSettings) -> Result<WhenFull> {
    let (text, is_task) = (given(&settings.when_full).unwrap_or("queue"), given(&settings.task).is_some());
    let normalized = text.replace('-', "_").to_ascii_lowercase();
    match POLICIES.iter().find(|(name, _)| *name == normalized).map(|(_, policy)| *policy) {
        None => refused(format!("`when_full` is {}; expected debounce, queue, skip or cancel_running", quoted(text))),
        Some(WhenFull::Queue) if is_task => Ok(WhenFull::Unspecified),
        Some(_) if is_task => refused("`when_full` applies only to workflow limits; tasks always queue"),
        Some(WhenFull::CancelRunning) if settings.concurrency.is_none() => {
            refused("cancel_running needs `concurrency`, because a cancel returns no token of a rate")
        }
        Some(policy) => Ok(policy),
    }
}

fn given(text: &Option<String>) -> Option<&str> {
    text.as_deref().filter(|text| !text.is_empty())
}

/// Quotes and shortens a value for a message.
fn quoted(text: &str) -> String {
    let (shown, rest) = text.split_at(text.floor_char_boundary(QUOTED_BYTES_MAX));
    format!("{shown:?}{}", if rest.is_empty() { "" } else { "…" })
}

pub(crate) fn refused<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::new(Code::InvalidRequest, message.into()))
}
