//! Filters by comparison, step and end time.

use super::*;

const ORDER: &str = "attributes: {amount: {type: number, value: input.amount}, name: {type: string, value: input.name}}
steps: [{id: wait, await: {signal: go}}, {id: pack, after: [wait], for: {each: '[1]'}, steps: [{id: box, sleep: 1h}]}]";

fn orders() -> Shop {
    let shop = Shop::new(&[&document("order", ORDER), &document("other", WAITS)]);
    for (id, amount, name) in [("a", json!(9), "Smith"), ("b", json!(100), "Smythe"), ("c", json!(100.5), "900")] {
        let input = json!({"amount": amount, "name": name});
        shop.post("executions", json!({"workflow": "order", "execution_id": id, "input": input}));
    }
    shop.start("other", "d");
    shop.post("executions/b/signals/go", json!({}));
    shop
}

#[test]
fn list_count_and_batch_select_the_same_executions() {
    let shop = orders();
    shop.run("cancel a");
    let end_ms = number(&shop.ends("a", "CANCELLED")["finished_at_ms"]);
    for (query, ids) in [
        ("attr.amount.gt=100", "c"),
        ("attr.amount.gte=100", "b c"),
        ("attr.amount.gt=9&attr.amount.lt=100.25", "b"),
        ("attr.amount.lte=1970-01-01T00:00:00.009Z", "a"),
        ("attr.name.prefix=Sm", "a b"),
        ("compare=amount.lt:100", "a"),
        ("attr.name.gt=1", ""),
        ("step=wait", "c d"),
        ("step=pack.box", "b"),
        ("step=wait&status=cancelled", ""),
        ("finished_since=0", "a"),
        (&format!("finished_since={end_ms}"), "a"),
        (&format!("finished_since={}", end_ms + 1), ""),
    ] {
        let count = ids.split_whitespace().count() as u64;
        assert_eq!(shop.ids(query).join(" "), ids, "{query}");
        assert_eq!(shop.get(&format!("executions:count?{query}"))["count"], count, "{query}");
        let filter: Value = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
        let batch = shop.batch(json!({"action": "resume", "filter": filter}));
        assert_eq!(number(&batch["done"]) + number(&batch["failed"]), count, "{query}");
    }
    for flags in ["--step wait --attr amount.gt=1", "--finished-since 1h"] {
        assert_eq!(shop.node.cli(&format!("list --count {flags}")).unwrap().trim(), "1");
    }
    shop.run("pause --filter step=wait,attr.amount.gt=1 --yes");
    assert_eq!(shop.ids("status=paused"), ["c"]);
    shop.verify();
}

#[test]
fn bad_condition_starts_no_batch() {
    let shop = orders();
    for pair in "attr.amount.over=1 attr.amount.gt=NaN attr..gt=1 attr.name.prefix= step= finished_since=x".split(' ') {
        let filter: Value = pair.split_once('=').into_iter().chain([("workflow", "order")]).collect();
        let answer = shop.send("executions:batch", json!({"action": "cancel", "filter": filter}));
        assert_eq!(answer.code(), "INVALID_REQUEST", "{pair}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_takes_the_filters_as_attributes_and_binds_the_cursor_to_them() {
    let shop = orders();
    let mut client = grpc(&shop.node).await;
    let mut list = async |bound: &str, cursor| {
        let attributes = [("$step".into(), "wait".into()), ("amount.gt".into(), bound.into())].into();
        let request = pb::ListExecutionsRequest { attributes, cursor, limit: Some(1), ..Default::default() };
        client.list_executions(request).await.map(tonic::Response::into_inner)
    };
    let first = list("1", None).await.unwrap();
    assert_says(list("2", first.next_cursor.clone()).await.unwrap_err(), "other filters");
    let second = list("1", first.next_cursor).await.unwrap();
    let mut ids = [&first.executions[0].execution_id, &second.executions[0].execution_id];
    ids.sort();
    assert_eq!(ids, ["a", "c"]);
}
