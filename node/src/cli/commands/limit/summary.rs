//! Text about a limit that several commands print.

use std::collections::BTreeSet;

use orbit_client::limits::{Capacity, Limit, Settings};

use crate::cli::output::{Output, permit};

/// Maximum unchanged overrides that are printed.
const OVERRIDES_MAX: usize = 20;

/// The values, such as `concurrency 5, rate 10/s`.
pub(super) fn capacity(capacity: &Capacity) -> String {
    let parts = [
        capacity.concurrency.map(|count| format!("concurrency {count}")),
        capacity.rate.as_ref().map(|rate| format!("rate {rate}")),
        capacity.burst.map(|count| format!("burst {count}")),
    ];
    parts.into_iter().flatten().reduce(|all, part| format!("{all}, {part}")).unwrap_or_else(|| "any number".to_owned())
}

/// Prints the settings. Each one that differs from `before` also has its old value, so that a change can be undone.
pub(super) fn print_settings(output: &mut Output, now: &Settings, before: &Settings) {
    let fields = |settings: &Settings| {
        [
            ("task", settings.task.clone()),
            ("workflow", settings.workflow.clone()),
            ("within", settings.within.clone()),
            ("locked", (settings.locked == Some(true)).then(|| "yes".to_owned())),
            ("key", settings.key.clone()),
            ("key per", (settings.key_per_run == Some(true)).then(|| "run".to_owned())),
            ("order", (settings.fair == Some(true)).then(|| "fair".to_owned())),
            ("allows", Some(capacity(&settings.capacity))),
            ("when full", settings.when_full.clone()),
            ("quiet for", settings.quiet_period.clone()),
            ("max delay", settings.max_delay.clone()),
            ("max wait", settings.queue_timeout.clone()),
        ]
    };
    for ((label, new), (_, old)) in fields(now).into_iter().zip(fields(before)) {
        output.field(label, compared(new, old.as_deref()));
    }
    let keys: BTreeSet<_> = now.overrides.keys().chain(before.overrides.keys()).collect();
    let line = |(index, key): (usize, &&String)| {
        let [new, old] = [now, before].map(|settings| settings.overrides.get(*key).map(capacity));
        let is_shown = index < OVERRIDES_MAX || new != old;
        compared(new, old.as_deref()).filter(|_| is_shown).map(|text| format!("{}: {text}", permit::quoted(key)))
    };
    let mut lines: Vec<_> = keys.iter().enumerate().filter_map(line).collect();
    if lines.len() < keys.len() {
        lines.push(format!("and {} more; `-o yaml` prints all", keys.len() - lines.len()));
    }
    output.field("overrides", lines);
}

fn compared(new: Option<String>, old: Option<&str>) -> Option<String> {
    if new.as_deref() == old {
        return new;
    }
    Some(format!("{} (was {})", new.as_deref().unwrap_or("none"), old.unwrap_or("none")))
}

/// Warns of failing key expressions and of incomplete counts.
pub(super) fn print_usage_warnings(output: &mut Output, limits: &[Limit]) {
    for limit in limits {
        if let Some(error) = limit.usage.as_ref().and_then(|usage| usage.key_error.as_ref()) {
            output.warnings(&limit.name, &[format!("some work shares the key \"(invalid)\": {error}")]);
        }
    }
    if limits.iter().filter_map(|limit| limit.usage.as_ref()).any(|usage| usage.partial) {
        output.note("warning: some shards did not respond, so the counts may be too low");
    }
}
