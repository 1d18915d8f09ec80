//! Measures timer delay: the time from a timer's due time to its `TimerFired` event. Both times come from the history.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::Value;
use tokio::task::JoinSet;

use super::connection::{Caller, Connection};
use super::load::{Tally, start_all};
use super::readiness::wall_us;
use super::report::{Percentiles, Report, histogram};
use super::target::Target;
use super::throughput::{Span, prefix};
use super::{Error, Options, documents, number};

/// Time from the first start to the first due time, in addition to the time allowed for the starts.
const LEAD: Duration = Duration::from_secs(3);
/// Lowest expected rate of starts. It determines how much time is allowed for starting all executions.
const STARTS_PER_MS: u32 = 1;

pub(super) async fn measure(options: &Options, count: u32, within: Duration, node: &Target) -> Result<Report, Error> {
    let timers = Timers::new(options, node).await?;
    let span = Span::begin(node).await?;
    let (ids, _) = timers.start(count, within, Duration::ZERO).await?;
    let delays = timers.delays(ids).await;
    let (took, counts) = span.end(node).await?;
    let what = format!("{count} timers within {} ms, {} callers", within.as_millis(), options.callers);
    let mut report = Report::about(what, node);
    report.count(u64::from(count), took, counts);
    report.timer_late_ms = Some(delays);
    let tally = &timers.tally;
    (report.busy, report.failures, report.failed) = (tally.busy(), tally.failures(), tally.failure_messages());
    Ok(report)
}

/// Starts and inspects executions that each wait for one timer.
pub(super) struct Timers {
    connection: Connection,
    callers: u32,
    workflow: String,
    setup_time: Option<Duration>,
    pub(super) tally: Arc<Tally>,
}

impl Timers {
    pub(super) async fn new(options: &Options, node: &Target) -> Result<Self, Error> {
        let (connection, document) = (Connection::open(node, options.callers).await?, documents::timer());
        connection.caller(0).register(&document).await?;
        Ok(Self {
            connection,
            callers: options.callers,
            workflow: document.name,
            setup_time: options.setup_time,
            tally: Arc::new(Tally::new()),
        })
    }

    /// Starts `count` executions. Returns their ids in due order, and the time until the first timer is due, which is
    /// at least `pause`.
    pub(super) async fn start(
        &self,
        count: u32,
        within: Duration,
        pause: Duration,
    ) -> Result<(Vec<String>, Duration), Error> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let setup_ms = self.setup_time.map_or(u64::from(count / STARTS_PER_MS), millis);
        let first_ms = wall_us() / 1_000 + millis(LEAD + pause) + setup_ms;
        let prefix = prefix();
        let starts: Vec<_> = (0..count)
            .map(|number| {
                let at_ms = first_ms + millis(within) * u64::from(number) / u64::from(count.max(1));
                (format!("{prefix}-{number}"), format!("{{\"at\":{at_ms}}}").into())
            })
            .collect();
        let ids = starts.iter().map(|(id, _)| id.clone()).collect();
        start_all(&self.connection, self.callers, &self.workflow, starts.into_iter(), &self.tally).await;
        let left = Duration::from_millis(first_ms.saturating_sub(wall_us() / 1_000));
        if left <= pause {
            return Err(Error::TooSlow(format!(
                "timers were due before {count} executions had started; use fewer timers or a longer --setup-time"
            )));
        }
        Ok((ids, left))
    }

    /// Waits until these executions have finished, and returns how late their timers were.
    pub(super) async fn delays(&self, ids: Vec<String>) -> Percentiles {
        let late = Arc::new(TimerDelays { names: Mutex::new(ids.into_iter()), times: Mutex::new(histogram()) });
        let mut all = JoinSet::new();
        for number in 0..self.callers {
            let (caller, late, tally) = (self.connection.caller(number), Arc::clone(&late), Arc::clone(&self.tally));
            all.spawn(async move { late.listen(caller, &tally).await });
        }
        while all.join_next().await.is_some() {}
        Percentiles::of(&late.times.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Executions to inspect and the delays of their timers, in µs.
struct TimerDelays {
    names: Mutex<std::vec::IntoIter<String>>,
    times: Mutex<hdrhistogram::Histogram<u64>>,
}

impl TimerDelays {
    /// Waits for each execution in turn to finish, and reads its history.
    async fn listen(&self, mut caller: Caller, tally: &Tally) {
        loop {
            let next = self.names.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some(id) = next else { return };
            match caller.end(&id).await {
                Ok(status) if status == "COMPLETED" => {}
                Ok(status) => tally.failed(format!("an execution ended as {status}, for example {id}")),
                Err(status) => tally.failed(format!("waiting for {id} failed: {status}")),
            }
            match caller.history(&id).await.map(|events| late_ms(&events)) {
                Ok(Some(ms)) => {
                    self.times.lock().unwrap_or_else(PoisonError::into_inner).saturating_record(ms * 1_000);
                }
                Ok(None) => tally.failed(format!("a timer did not fire, or fired too early: {id}")),
                Err(error) => tally.failed(error.to_string()),
            }
        }
    }
}

/// The timer's delay. `None` if it did not fire, or fired early.
fn late_ms(events: &[Value]) -> Option<u64> {
    let of = |name: &str| events.iter().find(|event| event.get("type").and_then(Value::as_str) == Some(name));
    let due_ms = number(of("TimerStarted")?, "fire_at_ms");
    number(of("TimerFired")?, "timestamp_ms").checked_sub(due_ms)
}

#[cfg(test)]
mod tests {
    use super::late_ms;

    #[test]
    fn delay_is_none_for_a_timer_that_fired_early_or_never() {
        let history = |fired: u64| {
            let text = format!(
                r#"[{{"seq":1,"type":"TimerStarted","timestamp_ms":5,"fire_at_ms":100}},
                    {{"seq":2,"type":"TimerFired","timestamp_ms":{fired}}}]"#
            );
            serde_json::from_str::<Vec<serde_json::Value>>(&text).expect("events")
        };
        assert_eq!(late_ms(&history(107)), Some(7));
        assert_eq!(late_ms(&history(99)), None);
        assert_eq!(late_ms(&history(107)[..1]), None);
    }
}
