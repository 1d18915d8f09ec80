//! Counts over time.

use super::*;

#[test]
fn activity_outlives_deletion_and_restart() {
    let job = document("job", "steps: [{id: nap, sleep: 50ms}, {id: work, after: [nap], task: t}]");
    let mut shop = Shop::new(&[&job, &fixed(&job, "", ""), &document("job2", WAITS)]);
    shop.start("job2", "other");
    shop.start("job", "good");
    shop.succeed("work");
    shop.start("job", "bad");
    shop.fail("work");
    shop.run("delete bad");
    let totals = |shop: &Shop, period: &str| {
        let intervals = shop.get(&format!("workflows/job/activity?period={period}"))["intervals"].take();
        ["started", "completed", "failed", "failed_attempts"]
            .map(|field| column(&intervals, field).iter().map(number).sum::<u64>())
    };
    eventually("the counts", || (totals(&shop, "hour") == [2, 1, 1, 1]).then_some(()));
    shop.node.stop();
    shop.node.start("dev", "");
    for period in ["day", "week", "month"] {
        assert_eq!(totals(&shop, period), [2, 1, 1, 1], "{period}");
    }
    let (activity, state) = (shop.get("workflows/job/activity"), shop.state("good"));
    assert_eq!(column(&activity["deployments"], "version"), ["1.0.0", "2.0.0"]);
    let exact_ms = number(&state["finished_at_ms"]) - number(&state["created_at_ms"]);
    let median_ms = column(&activity["intervals"], "duration_p50_ms").iter().find_map(Value::as_u64).unwrap();
    assert!(median_ms.abs_diff(exact_ms) * 100 <= exact_ms * 7, "{median_ms} for {exact_ms}");
    assert_says(shop.node.cli("activity job --period week").unwrap(), "2.0.0");
    assert_says(shop.node.cli("activity missing").unwrap_err(), "WORKFLOW_NOT_FOUND");
    shop.verify();
}

#[test]
fn activity_counts_cancels_and_leaves_out_the_delay_of_a_start() {
    let shop = Shop::new(&[&document("job", "steps: [{id: work, compute: '1'}]")]);
    for (id, delay_ms) in [("soon", 1_000), ("never", 3_600_000)] {
        shop.post("executions", json!({"workflow": "job", "execution_id": id, "start_after_ms": delay_ms}));
    }
    shop.run("cancel never");
    let total = |field| {
        let intervals = &shop.get("workflows/job/activity")["intervals"];
        column(intervals, field).iter().filter_map(Value::as_u64).sum::<u64>()
    };
    eventually("the counts", || (["completed", "cancelled"].map(total) == [1, 1]).then_some(()));
    assert_eq!(total("duration_p50_ms"), 0, "the run began and ended in one commit");
}
