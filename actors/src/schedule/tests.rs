use orbit_wire::api as pb;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{NextOccurrence, Overlap, ScheduleReport};
use proptest::prelude::*;

use super::*;

const MINUTE: u64 = 60_000;
const DAY: u64 = 1_440 * MINUTE;

/// Parses settings of the form `name=value;…`. The default timing is an interval of one minute.
fn desired(settings: &str) -> Result<Desired> {
    let field = |name: &str| settings.split(';').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let text = |name| field(name).map(str::to_owned);
    Desired::parse(&pb::CreateScheduleRequest {
        workflow: "w".to_owned(),
        input: text("input").unwrap_or_default().into(),
        cron: text("cron"),
        timezone: text("timezone"),
        interval: text("interval").or_else(|| field("cron").is_none().then(|| "1m".to_owned())),
        overlap: text("overlap"),
        catch_up_window: text("window"),
        jitter: text("jitter"),
        paused: Some(field("paused").is_some()),
        ..Default::default()
    })
}

fn schedule(settings: &str) -> Schedule {
    Schedule::create("s", desired(settings).unwrap(), 0).unwrap()
}

/// Advances to `now_ms`, and returns the nominal minutes of the occurrences that start.
fn starts(schedule: &mut Schedule, now_ms: u64) -> Vec<u64> {
    schedule.messages.clear();
    schedule.advance(now_ms).unwrap();
    assert!(schedule.due_ms().is_none_or(|due_ms| due_ms > now_ms), "the scheduler would spin");
    let start = |message: &Message| match &message.body {
        Some(Body::StartScheduled(start)) => Some(start.at_ms / MINUTE),
        _ => None,
    };
    schedule.messages.iter().filter_map(start).collect()
}

/// Ends the running executions, and returns the nominal minutes of the occurrences that start then.
fn finish(schedule: &mut Schedule, now_ms: u64) -> Vec<u64> {
    let report = ScheduleReport { outcome: OccurrenceOutcome::Completed.into(), ..Default::default() };
    schedule.state.running.clone().iter().for_each(|running| schedule.report(&running.execution_id, &report));
    starts(schedule, now_ms)
}

/// The recent occurrences, oldest first, each as its minutes and its reason or outcome.
fn recent(schedule: &Schedule) -> Vec<String> {
    let line = |one: pb::ScheduleOccurrence| {
        let through = one.through_ms.map(|ms| format!("-{}", ms / MINUTE)).unwrap_or_default();
        format!("{}{through} {}", one.scheduled_at_ms / MINUTE, one.reason.unwrap_or(one.outcome))
    };
    schedule.view().recent.into_iter().rev().map(line).collect()
}

#[test]
fn overlap_policies_decide_what_follows_a_long_execution() {
    for (policy, expected) in [
        ("skip", &["1 COMPLETED", "2-4 overlap"][..]),
        ("buffer_one", &["1 COMPLETED", "3-4 overlap", "2 STARTED"]),
        ("cancel_running", &["1 COMPLETED", "2-3 overlap", "4 STARTED"]),
        ("allow", &["1 COMPLETED", "2 COMPLETED", "3 COMPLETED", "4 COMPLETED"]),
    ] {
        let mut schedule = schedule(&format!("overlap={policy}"));
        (1..=4).for_each(|minute| drop(starts(&mut schedule, minute * MINUTE)));
        let cancels = matches!(&schedule.messages[0].body, Some(Body::CheckScheduled(check)) if check.cancel);
        assert_eq!(cancels, policy == "cancel_running");
        finish(&mut schedule, 4 * MINUTE + 1);
        assert_eq!(recent(&schedule), expected, "{policy}");
    }
}

#[test]
fn year_of_downtime_follows_the_catch_up_rule() {
    for (settings, expected) in [
        ("", &["1-525599 missed", "525600 STARTED"][..]),
        ("cron=* * * * *", &["1-525599 missed", "525600 STARTED"]),
        ("window=0s", &["1-525600 missed"]),
        ("window=2m;overlap=allow", &["1-525598 missed", "525599 STARTED", "525600 STARTED"]),
        ("window=2m;overlap=cancel_running", &["1-525598 missed", "525599 overlap", "525600 STARTED"]),
    ] {
        let mut schedule = schedule(settings);
        starts(&mut schedule, 365 * DAY + 1);
        assert_eq!(recent(&schedule), expected, "{settings}");
        assert_eq!(schedule.due_ms(), Some(365 * DAY + MINUTE));
    }
}

#[test]
fn failover_is_not_downtime() {
    assert_eq!(starts(&mut schedule("window=0s"), MINUTE + 10_000), [1]);
    assert!(starts(&mut schedule("window=0s"), MINUTE + 10_001).is_empty());
}

#[test]
fn catch_up_runs_in_order_and_buffers_the_next_occurrence() {
    let mut schedule = schedule("window=1h");
    assert_eq!(starts(&mut schedule, 2 * MINUTE), [1]);
    assert_eq!(finish(&mut schedule, 2 * MINUTE), [2]);
    assert!(starts(&mut schedule, 3 * MINUTE).is_empty());
    assert_eq!(finish(&mut schedule, 3 * MINUTE), [3]);
}

#[test]
fn backfill_is_paced_keeps_its_timing_and_ends_with_a_pause() {
    let mut schedule = Schedule::create("s", desired("overlap=allow").unwrap(), DAY).unwrap();
    assert_eq!(schedule.backfill(MINUTE..251 * MINUTE, DAY).unwrap(), 250);
    assert_eq!(starts(&mut schedule, DAY), Vec::from_iter(1..=100));
    assert_eq!(schedule.due_ms(), Some(DAY + 1_000));
    schedule.edit(desired("overlap=allow;interval=1h").unwrap(), DAY).unwrap();
    assert_eq!(starts(&mut schedule, DAY + 1_000), Vec::from_iter(101..=200));
    schedule.edit(desired("paused=1").unwrap(), DAY + 1_000).unwrap();
    assert_eq!((recent(&schedule).pop().unwrap().as_str(), schedule.due_ms()), ("201-250 paused", None));
}

#[test]
fn backfill_keeps_every_live_occurrence_or_warns() {
    for (live, expected) in
        [(LiveOccurrences::BufferOne, &[1, 2, 3, 11][..]), (LiveOccurrences::Keep, &[1, 11, 2, 12, 3, 13, 14])]
    {
        let mut schedule = Schedule::create("s", desired("window=365d").unwrap(), 10 * MINUTE).unwrap();
        let response = schedule.backfill_with(MINUTE..4 * MINUTE, live, 10 * MINUTE).unwrap();
        assert_eq!(response.warnings.is_empty(), live == LiveOccurrences::Keep);
        let mut started: Vec<_> = (10..=14).flat_map(|minute| starts(&mut schedule, minute * MINUTE)).collect();
        started.extend((0..9).flat_map(|_| finish(&mut schedule, 14 * MINUTE)));
        assert_eq!(started, expected);
        assert!(schedule.state.backlog.is_empty());
    }
}

#[test]
fn kept_occurrences_survive_a_new_timing() {
    let mut schedule = Schedule::create("s", desired("overlap=buffer_one").unwrap(), 9 * MINUTE).unwrap();
    (10..=11).for_each(|minute| drop(starts(&mut schedule, minute * MINUTE)));
    schedule.backfill_with(MINUTE..2 * MINUTE, LiveOccurrences::Keep, 11 * MINUTE).unwrap();
    for minute in [12, 15] {
        schedule.edit(desired(&format!("interval={minute}m")).unwrap(), minute * MINUTE - 1).unwrap();
        assert!(starts(&mut schedule, minute * MINUTE).is_empty());
    }
    assert_eq!(Vec::from_iter((0..9).flat_map(|_| finish(&mut schedule, 15 * MINUTE))), [1, 11, 12, 15]);
}

#[test]
fn backfill_does_not_stop_a_schedule_whose_executions_run_until_they_are_cancelled() {
    for live in [LiveOccurrences::BufferOne, LiveOccurrences::Keep] {
        let mut schedule = Schedule::create("s", desired("overlap=cancel_running").unwrap(), 9 * MINUTE).unwrap();
        starts(&mut schedule, 10 * MINUTE);
        schedule.backfill_with(MINUTE..3 * MINUTE, live, 10 * MINUTE).unwrap();
        let mut started = Vec::new();
        for minute in 11..=60 {
            starts(&mut schedule, minute * MINUTE);
            if matches!(&schedule.messages[0].body, Some(Body::CheckScheduled(check)) if check.cancel) {
                assert_ne!(minute, 12, "the backfill's execution has not had a whole interval");
                started.extend(finish(&mut schedule, minute * MINUTE + 1));
            }
        }
        assert!([1, 2, 11, 59, 60].iter().all(|minute| started.contains(minute)), "{started:?}");
    }
}

#[test]
fn backfill_refuses_huge_future_and_empty_periods() {
    let now_ms = 1_000_000 * MINUTE;
    for (period, cause) in [(0..now_ms, "more than 10000"), (now_ms..u64::MAX, "future"), (DAY..DAY, "before")] {
        assert!(schedule("").backfill(period, now_ms).unwrap_err().message.contains(cause), "{cause}");
    }
}

#[test]
fn paused_time_is_never_caught_up() {
    let mut schedule = schedule("paused=1;window=1h");
    assert!(starts(&mut schedule, 5 * MINUTE).is_empty());
    schedule.edit(desired("window=1h").unwrap(), 5 * MINUTE).unwrap();
    starts(&mut schedule, 6 * MINUTE);
    assert_eq!(recent(&schedule), ["1-5 paused", "6 STARTED"]);
}

#[test]
fn edit_keeps_a_pending_jittered_occurrence_and_fires_no_earlier_time() {
    let mut schedule = schedule("interval=1d;jitter=1d;overlap=allow");
    let due_ms = schedule.due_ms().unwrap();
    assert!(due_ms > DAY + 2 * MINUTE);
    schedule.edit(desired("overlap=allow;window=1d").unwrap(), due_ms - 1).unwrap();
    assert_eq!(starts(&mut schedule, due_ms), [1_440]);
    assert_eq!(schedule.due_ms(), Some(due_ms.next_multiple_of(MINUTE)));
}

#[test]
fn pending_jittered_occurrence_does_not_delay_a_new_timing() {
    let mut schedule = schedule("interval=1d;jitter=1d;overlap=allow");
    schedule.edit(desired("overlap=allow").unwrap(), DAY).unwrap();
    assert_eq!(starts(&mut schedule, DAY + MINUTE), [1_440, 1_441]);
}

#[test]
fn new_timing_does_not_lose_overdue_occurrences() {
    let mut schedule = schedule("overlap=allow");
    schedule.edit(desired("interval=1h;overlap=allow;window=2m").unwrap(), 4 * MINUTE).unwrap();
    assert_eq!(recent(&schedule), ["1-2 missed", "3 STARTED", "4 STARTED"]);
}

#[test]
fn jitter_does_not_use_up_the_catch_up_window() {
    let mut schedule = schedule("interval=1d;jitter=1d;window=2m");
    let due_ms = schedule.due_ms().unwrap();
    assert_eq!(starts(&mut schedule, due_ms + MINUTE), [1_440]);
}

#[test]
fn local_time_fires_once_when_the_zone_database_changes() {
    let mut schedule = schedule("cron=0 2 * * *");
    // Another node believed that the zone is an hour ahead of UTC.
    let at_ms = 60 * MINUTE;
    schedule.state.next = Some(NextOccurrence { at_ms, due_ms: at_ms, local_ms: Some(2 * at_ms.cast_signed()) });
    assert_eq!(starts(&mut schedule, at_ms), [60]);
    assert_eq!(schedule.due_ms(), Some(DAY + 120 * MINUTE));
}

#[test]
fn triggers_have_distinct_ids_and_count_for_overlap() {
    let mut schedule = schedule("");
    let ids = [schedule.trigger(1_000), schedule.trigger(1_000)];
    assert_eq!(ids, ["s:1970-01-01T00:00:01.000Z", "s:1970-01-01T00:00:01.001Z"]);
    assert!(starts(&mut schedule, MINUTE).is_empty());
    finish(&mut schedule, 2 * MINUTE);
    assert_eq!(schedule.view().running, ["s:1970-01-01T00:02:00Z"]);
}

#[test]
fn expression_whose_local_times_never_exist_is_refused() {
    let (never, now_ms) = (desired("cron=* 2 * 3 0L;timezone=Europe/Berlin").unwrap(), 20_000 * DAY);
    assert!(Schedule::create("s", never.clone(), now_ms).unwrap_err().message.contains("never fire"));
    assert!(schedule("").edit(never, now_ms).unwrap_err().message.contains("never fire"));
}

#[test]
fn hash_is_stable() {
    assert_eq!(hash("s", 1), 6_691_023_276_900_936_914);
}

#[test]
fn invalid_settings_name_their_cause() {
    for (settings, cause) in [
        ("interval=0", "at least 1s"),
        ("interval=1500ms", "whole number"),
        ("interval=99999d", "up to"),
        ("interval=", "exactly one"),
        ("interval=1m;cron=@daily", "exactly one"),
        ("timezone=UTC", "no time zone"),
        ("cron=@daily;timezone=Mars/Olympus", "Mars/Olympus"),
        ("overlap=queue", "buffer_one"),
        ("jitter=soon", "`jitter`"),
    ] {
        assert!(desired(settings).unwrap_err().message.contains(cause), "{settings}");
    }
}

#[test]
fn equivalent_settings_are_equal_but_long_numbers_are_exact() {
    let stored = schedule(r#"input={"a":1,"b":123456789012345678901}"#);
    let is_met = |settings| desired(settings).unwrap().is_met_by(&stored);
    assert!(is_met(r#"interval=60s;overlap=SKIP;input={"b": 123456789012345678901, "a": 1}"#));
    assert!(!is_met(r#"input={"a":1,"b":123456789012345678902}"#));
}

proptest! {
    #[test]
    fn every_occurrence_is_started_or_skipped_exactly_once(
        policy in prop::sample::select(&settings::OVERLAP_POLICIES[..]),
        window in prop::sample::select(&["", "0s", "90s", "1h"][..]),
        jitter in prop::sample::select(&["", "20s", "1h"][..]),
        steps in prop::collection::vec((0..4 * MINUTE, 0..8_u8), 1..40),
    ) {
        let settings = format!("overlap={};window={window};jitter={jitter}", policy.0);
        let (mut schedule, mut now_ms, mut accounted) = (schedule(&settings), 0, Vec::new());
        // End with a pause, which accounts for everything that still waits.
        for (delay_ms, action) in steps.into_iter().chain([(0, 0), (0, 0)]) {
            now_ms += delay_ms;
            let started = if action > 4 { finish(&mut schedule, now_ms) } else { starts(&mut schedule, now_ms) };
            prop_assert!(started.iter().all(|minute| minute * MINUTE <= now_ms));
            prop_assert!(policy.1 == Overlap::Allow || schedule.state.running.len() <= 1);
            if action < 2 {
                let paused = if action == 0 { ";paused=1" } else { "" };
                schedule.edit(desired(&format!("{settings}{paused}")).unwrap(), now_ms).unwrap();
            }
            accounted.extend(started);
            for skip in schedule.state.recent.drain(..).filter(|one| view::skip_reason(one.outcome()).is_some()) {
                accounted.extend(skip.at_ms / MINUTE..=skip.through_ms.unwrap_or(skip.at_ms) / MINUTE);
            }
        }
        accounted.sort_unstable();
        prop_assert_eq!(accounted, Vec::from_iter(1..=now_ms / MINUTE));
    }
}
