//! The options of `orbit limit set`, and their effect on a limit's settings.

use orbit_client::limits::{Capacity, Settings};

use crate::cli::Error;

/// A setting that `--clear` removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Field {
    Key,
    KeyPerRun,
    Fair,
    Concurrency,
    Rate,
    Burst,
    Overrides,
    MaxDelay,
    QueueTimeout,
    Within,
    Locked,
}

#[derive(Debug, Default, PartialEq, Eq, clap::Args)]
pub(super) struct Changes {
    /// Task name, or the beginning of task names followed by *, in quotes.
    #[arg(long, value_name = "NAME", conflicts_with = "workflow")]
    task: Option<String>,
    /// Workflow name, or the beginning of workflow names followed by *, in quotes.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Expression over `input` and `execution`; the limit applies to each of its values separately.
    #[arg(long, value_name = "EXPRESSION")]
    key: Option<String>,
    /// Evaluate a workflow limit's key again after each `continue_as_new`.
    #[arg(long, conflicts_with = "task")]
    key_per_run: bool,
    /// Let the waiters of a task limit take turns by fairness key.
    #[arg(long, conflicts_with = "workflow")]
    fair: bool,
    /// Confine a task limit to a workflow, or to the beginning of workflow names followed by *, in quotes.
    #[arg(long, value_name = "WORKFLOW", conflicts_with_all = ["workflow", "override_key"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    within: Option<String>,
    /// Let only admins change or delete the limit.
    #[arg(long, conflicts_with = "override_key")]
    locked: bool,
    /// Maximum running tasks or executions; with 0, all new ones wait.
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    concurrency: Option<u32>,
    /// Maximum dispatches or starts per period, such as 50/s, 1/min or 100/15m.
    #[arg(long)]
    rate: Option<String>,
    /// Dispatches or starts that the rate allows at once after an idle time; defaults to 1.
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    burst: Option<u32>,
    /// Policy for a new execution that finds a workflow limit full; defaults to queue.
    #[arg(long, value_name = "POLICY", value_parser = ["queue", "skip", "cancel_running", "debounce"])]
    when_full: Option<String>,
    /// For debounce: start an execution once no newer one has come for this long.
    #[arg(long, value_name = "DURATION", conflicts_with = "override_key")]
    quiet_period: Option<String>,
    /// For debounce: the longest time for which newer executions can postpone a start.
    #[arg(long, value_name = "DURATION", conflicts_with = "override_key")]
    max_delay: Option<String>,
    /// Cancel an execution that a workflow limit has not let start after this long.
    #[arg(long, value_name = "DURATION", conflicts_with = "override_key")]
    queue_timeout: Option<String>,
    /// Apply --concurrency, --rate, --burst and --clear only to this value of the key.
    #[arg(long = "override", value_name = "KEY", allow_hyphen_values = true)]
    #[arg(conflicts_with_all = ["task", "workflow", "key", "key_per_run", "fair", "when_full"])]
    override_key: Option<String>,
    /// Return this value of the key to the limit's own settings; may be repeated.
    #[arg(long, value_name = "KEY", allow_hyphen_values = true)]
    pub(super) remove_override: Vec<String>,
    /// Remove these settings before the other options apply; a rate takes its burst with it.
    #[arg(long, value_name = "SETTING", value_delimiter = ',')]
    clear: Vec<Field>,
}

impl Changes {
    /// Refuses options that make no sense for any limit.
    pub(super) fn validate(&self) -> Result<(), Error> {
        let is_override = self.override_key.is_some();
        let sets_capacity = self.concurrency.is_some() || self.rate.is_some() || self.burst.is_some();
        let mistake = if *self == Self::default() {
            "specify a setting, such as --concurrency"
        } else if is_override && !sets_capacity && self.clear.is_empty() {
            "--override needs --concurrency, --rate, --burst or --clear"
        } else if is_override
            && self.clear.iter().any(|field| !matches!(field, Field::Concurrency | Field::Rate | Field::Burst))
        {
            "with --override, --clear takes only concurrency, rate and burst"
        } else if [&self.key, &self.rate].iter().any(|text| text.as_deref() == Some("")) {
            "--key and --rate must not be empty; remove one with `--clear key` or `--clear rate`"
        } else {
            return Ok(());
        };
        Err(Error::Usage(mistake.to_owned()))
    }

    /// True if the options name a task or workflow, as a new limit requires.
    pub(super) fn has_target(&self) -> bool {
        self.task.is_some() || self.workflow.is_some()
    }

    pub(super) fn apply(&self, mut settings: Settings) -> Settings {
        if self.has_target() {
            settings.task.clone_from(&self.task);
            settings.workflow.clone_from(&self.workflow);
        }
        settings.when_full = self.when_full.clone().or(settings.when_full.filter(|_| self.task.is_none()));
        let debounces = settings.when_full.as_deref() == Some("debounce");
        settings.quiet_period = self.quiet_period.clone().or(settings.quiet_period.filter(|_| debounces));
        let max_delay = settings.max_delay.filter(|_| debounces);
        settings.max_delay = self.max_delay.clone().or(self.kept(Field::MaxDelay, max_delay));
        let queue_timeout = settings.queue_timeout.filter(|_| self.task.is_none());
        settings.queue_timeout = self.queue_timeout.clone().or(self.kept(Field::QueueTimeout, queue_timeout));
        settings.key = self.key.clone().or(self.kept(Field::Key, settings.key));
        let key_per_run = settings.key_per_run.filter(|_| settings.workflow.is_some() && settings.key.is_some());
        settings.key_per_run = self.key_per_run.then_some(true).or(self.kept(Field::KeyPerRun, key_per_run));
        let fair = settings.fair.filter(|_| settings.task.is_some());
        settings.fair = self.fair.then_some(true).or(self.kept(Field::Fair, fair));
        let within = settings.within.filter(|_| settings.task.is_some());
        settings.within = self.within.clone().or(self.kept(Field::Within, within));
        settings.locked = self.locked.then_some(true).or(self.kept(Field::Locked, settings.locked));
        let clears_overrides = self.clear.contains(&Field::Overrides);
        settings.overrides.retain(|key, _| !clears_overrides && !self.remove_override.contains(key));
        let capacity = match &self.override_key {
            Some(key) => settings.overrides.entry(key.clone()).or_default(),
            None => &mut settings.capacity,
        };
        capacity.concurrency = self.concurrency.or(self.kept(Field::Concurrency, capacity.concurrency));
        capacity.rate = self.rate.clone().or(self.kept(Field::Rate, capacity.rate.take()));
        capacity.burst = self.burst.or(self.kept(Field::Rate, self.kept(Field::Burst, capacity.burst)));
        settings.overrides.retain(|_, capacity| *capacity != Capacity::default());
        settings
    }

    /// The current value of a field, unless `--clear` names it.
    fn kept<T>(&self, field: Field, value: Option<T>) -> Option<T> {
        value.filter(|_| !self.clear.contains(&field))
    }
}
