//! The change feed. The simulation checks it under faults.

use super::*;

const SAGA: &str = "steps: [{id: charge, task: t, compensate: {task: t}}, {id: ship, task: t, after: [charge]}]";

impl Shop {
    fn cursor(&self) -> Value {
        self.post("changes:read", json!({}))["cursor"].take()
    }

    /// The space-separated fields of each change that a request gives.
    fn changes(&self, request: Value, fields: &str) -> Vec<String> {
        let changes = self.post("changes:read", merged(json!({"start": "oldest"}), &request))["changes"].take();
        let line = |change| Vec::from_iter(pick(change, fields).as_array().unwrap().iter().map(Value::to_string));
        changes.as_array().unwrap().iter().map(|change| line(change).join(" ").replace('"', "")).collect()
    }
}

#[test]
fn feed_has_each_change_of_an_execution_in_order() {
    let first = document("order", "steps: [{id: pay, task: t, on_failure: suspend}]");
    let shop = Shop::new(&[&first, &fixed(&first, "suspend", "fail")]);
    shop.start("order", "o");
    shop.fail("pay");
    for command in ["migrate o --to 2.0.0", "redrive o", "pause o", "resume o"] {
        shop.run(command);
    }
    shop.fail("pay");
    shop.run("delete o");
    let expected = [
        "status RUNNING false 1.0.0 null",
        "attention RUNNING true 1.0.0 null",
        "version RUNNING true 2.0.0 null",
        "attention RUNNING false 2.0.0 null",
        "status PAUSED false 2.0.0 null",
        "status RUNNING false 2.0.0 null",
        "status FAILED false 2.0.0 DOWN",
        "deleted null false 2.0.0 null",
    ];
    assert_eq!(shop.changes(json!({}), "kind status attention version error_code"), expected);
    assert_eq!(shop.changes(json!({"attention": true}), "kind"), ["attention", "version"]);
    assert_eq!(shop.changes(json!({"statuses": ["running"]}), "kind"), ["status"; 2]);
    assert_eq!(
        shop.changes(json!({"statuses": ["failed"], "kinds": ["status", "deleted"]}), "kind"),
        ["status", "deleted"]
    );
    shop.verify();
}

#[test]
fn run_that_fails_again_within_the_commit_of_its_redrive_has_another_change() {
    let shop = Shop::new(&[&document("odd", "steps: [{id: odd, compute: 6 / input.missing}]")]);
    shop.start("odd", "o");
    shop.run("redrive o");
    assert_eq!(shop.changes(json!({}), "status"), ["FAILED"; 2]);
}

#[test]
fn open_items_are_reported_when_they_open_and_when_they_close() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("ship");
    shop.decline(shop.poll());
    let request = json!({"kinds": ["open_items"], "start": "oldest", "wait_ms": 30_000});
    let page = shop.post("changes:read", request.clone());
    assert_eq!(pick(&page["changes"][0], "open_items item_kinds status"), json!([1, ["failed_undo"], null]));
    shop.run("settle o --reason refunded");
    assert_eq!(shop.changes(merged(request, &json!({"cursor": page["cursor"]})), "open_items"), ["0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn small_pages_have_every_matching_change_once() {
    let shop = Shop::new(&[&["shop-a", "shop-b", "bank"].map(|name| document(name, WAITS)).join("---\n")]);
    shop.start("shop-a", "before");
    let mut request = pb::ReadChangesRequest {
        cursor: shop.cursor().as_str().map(str::to_owned),
        workflows: vec!["shop-*".to_owned()],
        exclude_workflows: vec!["*-b".to_owned()],
        limit: Some(3),
        ..Default::default()
    };
    (0..30).for_each(|number| shop.start(["shop-a", "shop-b", "bank"][number % 3], &format!("e{number:02}")));
    let mut client = grpc(&shop.node).await;
    let mut ids = Vec::new();
    loop {
        let page = client.read_changes(request.clone()).await.unwrap().into_inner();
        assert!(page.changes.len() <= 3);
        ids.extend(page.changes.into_iter().map(|change| change.execution_id));
        request.cursor = Some(page.cursor);
        if !page.has_more {
            break;
        }
    }
    ids.sort();
    assert_eq!(ids, Vec::from_iter((0..30).step_by(3).map(|number| format!("e{number:02}"))));
}

#[test]
fn cursor_that_would_skip_changes_is_refused_with_the_cause() {
    let shop = Shop::on(NodeProcess::dev("ORBIT_CHANGES_RETENTION=1s"), &[&document("order", WAITS)]);
    let stale = shop.cursor();
    shop.start("order", "o");
    let current = shop.cursor();
    eventually("the expiry", || shop.changes(json!({}), "kind").is_empty().then_some(()));
    for (cursor, reason) in [(stale, "RETENTION"), (Shop::new(&[]).cursor(), "OTHER_CLUSTER")] {
        let answer = shop.send("changes:read", json!({"cursor": cursor}));
        assert_eq!((answer.status, answer.code().as_str()), (410, "CURSOR_EXPIRED"));
        assert_says(answer.text(), reason);
    }
    assert_eq!(shop.changes(json!({"cursor": current}), "kind"), [""; 0]);
    for (request, cause) in [
        (json!({"cursor": ""}), "damaged"),
        (json!({"exclude_workflows": ["a,b"]}), "cannot be the name"),
        (json!({"start": "newest"}), "now or oldest"),
        (json!({"kinds": ["state"]}), "one of status"),
        (json!({"kinds": ["deleted"], "statuses": ["failed"]}), "only to the kind"),
    ] {
        assert_says(shop.send("changes:read", request).text(), cause);
    }
    shop.verify();
}

#[test]
fn command_continues_after_the_cursor_in_its_file() {
    let shop = Shop::new(&[&document("order", WAITS)]);
    let path = shop.node.write("cursor", "");
    let command = format!("changes --cursor-file {}", path.display());
    assert_says(shop.node.cli(&command).unwrap_err(), "is empty");
    assert_says(shop.run("changes --workflow ord*,odrer"), "no workflow matches `odrer`");
    std::fs::remove_file(&path).unwrap();
    for id in ["first", "second"] {
        shop.start("order", id);
        let printed: Value = serde_json::from_str(&shop.node.cli(&command).unwrap()).unwrap();
        assert_eq!(printed["execution_id"], id);
        let saved = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, format!("\u{feff}{}\r\n", saved.trim())).unwrap();
    }
}
