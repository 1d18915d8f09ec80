//! Ordinary input that could be misread in silence.

use super::*;

const SECONDS: u64 = 1_798_972_447;
const INVOICE: &str = "attributes: {invoice: {type: string, value: input.invoice}, due: {type: time, value: input.due}}
steps: [{id: wait, await: {signal: go}}]";

fn shop_with_invoice() -> Shop {
    let shop = Shop::new(&[&document("order", INVOICE)]);
    let input = json!({"invoice": "4711", "due": SECONDS * 1_000});
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": input}));
    shop
}

#[test]
fn time_in_seconds_changes_nothing_and_a_list_warns() {
    let shop = shop_with_invoice();
    for key in ["since", "until", "finished_since", "finished_until", "attr.due.gt"] {
        assert_says(shop.node.cli(&format!("cancel --yes --filter {key}={SECONDS}")).unwrap_err(), "Unix seconds");
        for route in ["executions", "executions:count"] {
            assert_says(&shop.get(&format!("{route}?{key}={SECONDS}"))["warnings"], "Unix seconds");
        }
    }
    for (filter, form) in [
        ("attr.due.gt=1798972447.5", "Unix seconds"),
        ("since=20270103", "a date"),
        ("until=20270103120000", "a date"),
        ("until=1798972447000000", "microseconds"),
        ("until=1798972447000000000", "nanoseconds"),
    ] {
        assert_says(shop.node.cli(&format!("cancel --yes --filter {filter}")).unwrap_err(), form);
    }
    let now_ms = &shop.state("o")["created_at_ms"];
    assert_says(shop.send("executions", json!({"workflow": "order", "start_after_ms": now_ms})).text(), "not a delay");
    for command in ["list --since", "list --count --since", "problems --failed-since"] {
        assert_says(shop.run(&format!("{command} {SECONDS}")), "Unix seconds");
    }
    assert_says(shop.send("executions", json!({"workflow": "order", "start_at_ms": SECONDS})).text(), "Unix seconds");
    shop.post(
        "schedules",
        json!({"schedule_id": "s", "workflow": "order", "cron": "0 0 29 2 *", "input": {"invoice": "", "due": 0}}),
    );
    let period = json!({"from": SECONDS.to_string(), "to": "2021-01-01T00:00:00Z"});
    assert_says(shop.send("schedules/s/backfill", period).text(), "Unix seconds");
    shop.post("schedules/s/backfill", json!({"from": "1970-06-01T00:00:00Z", "to": "1971-01-01T00:00:00Z"}));
    assert_eq!(shop.ids("status=RUNNING"), ["o"]);
    shop.run("cancel --yes --filter since=0");
    shop.ends("o", "CANCELLED");
}

#[test]
fn sleep_until_a_time_in_seconds_fails_before_the_charge() {
    let body = "steps: [{id: trial, sleep_until: '${input.end}'}, {id: charge, after: [trial], task: t}]";
    let shop = Shop::new(&[&document("order", body)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "seconds", "input": {"end": SECONDS}}));
    assert_says(&shop.ends("seconds", "FAILED")["error"], "milliseconds");
    for end in [json!(0), json!("1970-02-01T00:00:00Z")] {
        shop.post("executions", json!({"workflow": "order", "input": {"end": end}}));
        shop.succeed("charge");
    }
    shop.verify();
}

#[test]
fn filter_that_can_never_match_says_why() {
    let shop = shop_with_invoice();
    for (filter, cause) in [
        ("attr.invoice.gt=4000", "has the type string"),
        ("attr.due=tomorrow", "has the type time"),
        ("attr.invoce=4711", "did you mean `invoice`"),
        ("since=5,until=4", "the period is empty"),
        ("workflow=odrer", "did you mean `order`"),
        ("workflow=order,version=1.0", "has no version"),
    ] {
        assert_says(shop.run(&format!("cancel --yes --filter {filter}")), cause);
        assert_says(&shop.get(&format!("executions?{}", filter.replace(',', "&")))["warnings"], cause);
    }
    for filter in ["attr.invoice=1", "attr.invoice.prefix=5", "attr.due.lt=2020-01-01T00:00:00Z", "workflow=order"] {
        assert_eq!(shop.get(&format!("executions?{filter}"))["warnings"], Value::Null, "{filter}");
    }
}

#[test]
fn messages_show_an_invisible_character_and_the_form_of_a_time() {
    let shop = shop_with_invoice();
    assert_says(shop.send("executions", json!({"workflow": "order", "execution_id": "a\r"})).text(), "carriage return");
    assert_says(crate::process::run(shop.node.client("show").arg("o\r")).unwrap_err(), "carriage return");
    let input = json!({"invoice": "1", "due": "2027-01-31T09:00:00Z"});
    assert_says(shop.send("executions", json!({"workflow": "order", "input": input})).text(), "timestamp(");
}

#[test]
fn limit_keys_beyond_63_bits_are_distinct() {
    let shop = Shop::new(&[&document("order", "steps: [{id: work, task: t}]")]);
    for (name, key) in [("number", "input.id"), ("text", "'tenant-'+string(input.id)")] {
        shop.run(&format!("limit set {name} --workflow order --key {key} --concurrency 1 --when-full cancel_running"));
    }
    for id in [u64::MAX, u64::MAX - 1] {
        shop.post("executions", json!({"workflow": "order", "execution_id": id.to_string(), "input": {"id": id}}));
        shop.take("work");
    }
    assert_eq!(shop.ids("status=RUNNING").len(), 2);
}

#[test]
fn limit_of_one_team_holds_up_no_other() {
    let work = "steps: [{id: work, task: t}]";
    let shop = Shop::new(&[&document("red-order", work), &document("blue-order", work)]);
    shop.run("limit set shared --workflow * --key input.customer --concurrency 1");
    shop.run("limit set own --workflow red-* --concurrency 0");
    let start = |workflow| shop.post("executions", json!({"workflow": workflow, "input": {"customer": "c"}}));
    start("red-order");
    eventually("the waiter", || (shop.get("limits/own")["limit"]["usage"]["waiting"] == 1).then_some(()));
    start("blue-order");
    assert_eq!(shop.take("work")["workflow"], "blue-order");
}

#[test]
fn relative_reference_finds_an_embedded_schema() {
    let money = "{$id: 'https://shop.example/money.json', properties: {cents: {type: integer}, unit: {default: EUR}}}";
    for id in ["$id: 'https://shop.example/order.json', ", ""] {
        let input = format!("input: {{{id}properties: {{total: {{$ref: money.json}}}}, $defs: {{money: {money}}}}}");
        let shop = Shop::new(&[&document("order", &format!("{input}\n{WAITS}"))]);
        let start = |cents| json!({"workflow": "order", "execution_id": "o", "input": {"total": {"cents": cents}}});
        assert_eq!(shop.send("executions", start(json!("many"))).code(), "INVALID_INPUT");
        shop.post("executions", start(json!(5)));
        assert_eq!(shop.state("o")["input"]["total"], json!({"cents": 5, "unit": "EUR"}));
    }
}

#[test]
fn check_names_the_keywords_that_a_draft_ignores() {
    let shop = Shop::new(&[]);
    let output =
        "output: {$schema: 'http://json-schema.org/draft-04/schema#', id: 'urn:o', oneOf: [{const: a}, {enum: [b]}]}";
    shop.node.write("order.yaml", document("order", &format!("{output}\n{WAITS}")));
    let checked = shop.node.client("check order.yaml --deny-warnings").output().unwrap();
    assert!(checked.status.success());
    assert_says(String::from_utf8_lossy(&[checked.stdout, checked.stderr].concat()), "`const` has no effect");
}

#[test]
fn message_about_a_stricter_contract_shows_no_map_key() {
    let old = "input: {properties: {contacts: {additionalProperties: {type: string}}}}\nsteps: [{id: work, task: t}]";
    let old = document("order", old);
    let shop = Shop::new(&[&old, &fixed(&old, "type: string", "type: integer")]);
    let input = json!({"contacts": {"ann@example.com": "1"}});
    shop.post("executions", json!({"workflow": "order", "version": "1.0.0", "execution_id": "o", "input": input}));
    shop.fail("work");
    shop.ends("o", "FAILED");
    assert_says(shop.send("executions/o/redrive", json!({"version": "2.0.0"})).text(), "at /contacts/*");
}
