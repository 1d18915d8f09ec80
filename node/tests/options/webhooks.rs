//! The settings and lists of webhooks.

use super::*;

#[test]
fn settings_reach_the_started_execution() {
    let old = document("order", WAITS);
    let shop = Shop::new(&[&old, &fixed(&old, "", ""), &document("other", WAITS)]);
    let options = json!({"workflow": "order", "fairness_key": "${body.tenant}", "priority": "body.rank"});
    let created = shop.create_webhook("orders", &merged(options.clone(), &json!({"version": "1.0.0"})));
    shop.create_webhook("others", &json!({"workflow": "other", "dedup_id": "body.id"}));
    for (tenant, rank, expected) in [(json!("a"), json!("2"), json!(["a", 2])), (json!(7), json!(900), json!(["7", 5]))]
    {
        let id = shop.deliver("orders", &json!({"tenant": tenant, "rank": rank}))["execution_id"].take();
        assert_eq!(shop.state(id.as_str().unwrap())["version"], "1.0.0");
        assert_eq!(pick(&shop.event(id.as_str().unwrap(), "WorkflowCreated"), "fairness_key priority"), expected);
    }
    let tenants = [json!(""), json!(" "), json!("a\nb"), json!("x".repeat(257)), json!([])];
    let ranks = [json!(0), json!(-1), json!(1.5), json!("high"), json!(true)];
    for (tenant, rank) in tenants.into_iter().zip(ranks) {
        let error = |body: Value| shop.deliver("orders", &body)["error"]["message"].take();
        assert_says(error(json!({"tenant": tenant, "rank": 1})), "`fairness_key` failed");
        assert_says(error(json!({"tenant": "a", "rank": rank})), "`priority` failed");
    }
    for (more, cause) in [
        (json!({"signal": "go", "execution_id": "body.id"}), "only to a start"),
        (json!({"fairness_key": "headers.authorization"}), "hidden header"),
        (json!({"priority": "input.rank"}), "`priority` reads `input`"),
    ] {
        assert_says(
            shop.send("webhooks", json!({"name": "x", "settings": merged(options.clone(), &more)})).text(),
            cause,
        );
    }
    assert_says(shop.node.cli("webhook show orders").unwrap(), "body.tenant");

    assert_eq!(column(&shop.get("webhooks?workflow=other")["webhooks"], "name"), ["others"]);
    assert_eq!(column(&shop.get("webhooks/orders/deliveries?limit=3")["deliveries"], "outcome"), ["failed"; 3]);
    let delivery = shop.deliver("others", &json!({"id": "evt-1"}));
    assert_eq!(delivery["delivery_id"], "evt-1");
    let rotated = shop.post("webhooks/orders/rotate", json!({"grace_ms": 600_000}));
    let times = [&created["updated_at_ms"], &delivery["received_at_ms"], &rotated["updated_at_ms"]].map(number);
    assert!(times.is_sorted() && times[0] < times[2], "{times:?}");
    assert_eq!(rotated["previous_secret_until_ms"], times[2] + 600_000);
}

#[test]
fn unsigned_ssl_check_of_slack_is_acknowledged_and_starts_nothing() {
    let shop = Shop::new(&[&document("order", WAITS)]);
    shop.create_webhook("slack", &json!({"workflow": "order", "scheme": "slack"}));
    shop.create_webhook("other", &json!({"workflow": "order"}));
    let status = |name: &str, form| Ask::new("POST", &format!("/hooks/{name}")).json(form).send(shop.node.http).status;
    assert_eq!(status("slack", "token=t&ssl_check=1"), 200);
    assert_eq!([status("slack", "command=%2Fpay"), status("other", "ssl_check=1")], [401, 401]);
    assert_eq!(shop.ids("since=0"), [""; 0]);
}

#[test]
fn apply_creates_and_replaces_webhooks_only_if_all_are_valid() {
    let shop = Shop::new(&[&document("order", WAITS)]);
    std::fs::create_dir(shop.node.dir.path().join("hooks")).unwrap();
    let apply = |text: &str, options: &str| {
        shop.node.write("hooks/all.yaml", text);
        shop.node.cli(&format!("webhook apply hooks/all.yaml{options}"))
    };
    shop.node.write("hooks/secret", SECRET);
    let push = String::from("{name: push, workflow: order, scheme: github, priority: 1, secret_file: secret}");
    for (other, cause) in [("workflow: missing", "missing"), ("workflow: order, filtre: 'true'", "filtre")] {
        assert_says(apply(&format!("[{push}, {{name: b, {other}}}]"), "").unwrap_err(), cause);
    }
    assert_eq!(apply(&push, " --dry-run").unwrap(), "push created\n");
    assert_eq!(shop.get("webhooks")["webhooks"], json!([]));

    assert_says(apply(&format!("[{push}, {{name: b, workflow: order, replay_window: 1m}}]"), "").unwrap(), "whsec_");
    assert_eq!(shop.deliver("push", &json!({"n": 1}))["outcome"], "started");
    assert_eq!(apply(&push, "").unwrap(), "push unchanged\n");
    assert_eq!(apply(&push.replace("scheme", "filter: body.n > 5, scheme"), "").unwrap(), "push updated\n");
    assert_eq!(shop.deliver("push", &json!({"n": 2}))["outcome"], "filtered");
}
