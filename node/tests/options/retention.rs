//! Keeping single executions longer, and removing them by their end time.

use super::*;

const BRIEF: &str = "retention: 1s\nsteps: [{id: work, task: t}]";

fn finish(shop: &Shop, id: &str) -> u64 {
    shop.succeed("work");
    number(&shop.ends(id, "COMPLETED")["finished_at_ms"])
}

#[test]
fn retained_execution_outlives_its_retention_and_deletions_until_it_is_released() {
    let mut shop = Shop::on(NodeProcess::dev("--retention=1s"), &[&document("order", BRIEF)]);
    shop.start("order", "audited");
    assert_says(shop.node.cli("retain audited --for 400d").unwrap(), "audited retained until");
    let until_ms = shop.get("executions/audited/explanation")["retained_until_ms"].take();
    assert_eq!(shop.post("executions/audited/retain", json!({"for_ms": 1}))["retained_until_ms"], until_ms);
    finish(&shop, "audited");
    shop.start("order", "other");
    finish(&shop, "other");
    eventually("the retention", || (shop.ids("since=0") == ["audited"]).then_some(()));
    shop.node.stop();
    shop.node.start("dev", "--retention=1s");
    for command in ["delete audited", "delete audited --with-children"] {
        assert_says(shop.node.cli(command).unwrap_err(), "retained");
    }
    shop.verify();
    shop.run("retain audited --release");
    eventually("the removal", || shop.ids("since=0").is_empty().then_some(()));
}

#[test]
fn repeated_start_does_not_create_an_execution_that_may_have_expired() {
    let shop = Shop::new(&[&document("order", BRIEF), &document("open", WAITS)]);
    let repeat = |workflow: &str, input: u8, age_ms: &str| {
        let body = json!({"workflow": workflow, "execution_id": workflow, "input": {"n": input}, "wait_ms": 0});
        let request = Ask::new("POST", "/v1/executions").header("orbit-retry-age-ms", age_ms);
        request.json(&body.to_string()).send(shop.node.http)
    };
    let first = json!({"workflow": "order", "execution_id": "order", "input": {"n": 1}, "wait_ms": 0});
    assert_eq!(shop.send("executions", first.clone()).status, 201);
    let found = repeat("order", 1, "5").json();
    assert_eq!((&found["created"], &found["state"]["status"]), (&json!(false), &json!("RUNNING")));
    assert_eq!(repeat("order", 2, "5").code(), "EXECUTION_EXISTS");
    shop.succeed("work");
    eventually("the retention", || shop.ids("since=0").is_empty().then_some(()));
    let refused = repeat("order", 1, "1500");
    assert_eq!(refused.code(), "NOT_FOUND");
    assert_says(refused.text(), "execution order does not exist, but an earlier attempt");
    // Without the header, the id is reused.
    assert_eq!(shop.send("executions", first).status, 201);
    // The node's retention of 30 days applies to the other workflow.
    assert_eq!(repeat("open", 1, "2592000000").code(), "NOT_FOUND");
    assert_eq!(repeat("open", 1, "60000").status, 201);
}

#[test]
fn batch_deletes_what_ended_before_a_time_except_what_is_retained() {
    let shop = Shop::new(&[&document("order", "steps: [{id: work, task: t}]"), &document("open", WAITS)]);
    shop.start("open", "open");
    let ends = ["kept", "old", "new"].map(|id| {
        shop.start("order", id);
        finish(&shop, id)
    });
    shop.run("retain --for 400d --yes --filter id_prefix=kept");
    assert_says(shop.node.cli("retain kept --for 0s").unwrap_err(), "--release");
    assert_eq!(shop.ids(&format!("finished_until={}", ends[1] + 1)), ["kept", "old"]);
    assert_eq!(shop.get(&format!("executions:count?finished_until={}", ends[0]))["count"], 0);
    let batch = shop.batch(json!({"action": "delete", "filter": {"finished_until": ends[1] + 1}}));
    assert_eq!(pick(&batch, "done failed"), json!([1, 1]));
    assert_eq!(shop.ids("since=0"), ["kept", "new", "open"]);
    for (body, cause) in [(json!({}), "required"), (json!({"for_ms": 1_u64 << 50}), "100 years")] {
        assert_says(shop.send("executions/new/retain", body).text(), cause);
    }
    assert_eq!(shop.send("executions/old/retain", json!({"for_ms": 1})).status, 404);
    shop.verify();
}

#[test]
fn batch_that_selects_parents_and_their_children_deletes_all() {
    let parent = document("parent", &format!("steps: [{{id: all, for: {{each: range(3)}}, {}}}]", calls("child")));
    let shop = Shop::new(&[&document("child", "steps: [{id: a, compute: '1'}]"), &parent]);
    for id in (0..12).map(|number| format!("p{number}")) {
        shop.start("parent", &id);
        shop.ends(&id, "COMPLETED");
    }
    let batch = shop.batch(json!({"action": "delete", "with_children": true, "filter": {"since": 0}}));
    assert_eq!((&batch["failed"], shop.ids("since=0")), (&json!(0), Vec::new()), "{batch}");
}

#[test]
fn usage_names_the_logs_and_the_journal_keeps_no_id() {
    let shop = Shop::new(&[&document("order", BRIEF)]);
    shop.start("order", "ann-smith");
    finish(&shop, "ann-smith");
    assert_says(shop.run("usage"), "of Raft logs");
    let journal = std::fs::read(shop.node.dir.path().join(".orbit/decisions.journal")).unwrap();
    assert!(!journal.is_empty() && !String::from_utf8_lossy(&journal).contains("ann-smith"));
}
