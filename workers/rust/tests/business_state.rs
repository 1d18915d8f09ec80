//! Filters and the change feed.

use std::time::Duration;

use orbit_sdk::testing::DevNode;
use orbit_sdk::{ChangeOptions, Client, Error, Filter};
use serde_json::json;

use crate::support::{connect, dev_node};

async fn node_with_tickets() -> (DevNode, Client) {
    let node = dev_node().await;
    let client = connect(node.address()).await;
    client.deploy(include_str!("../../testdata/business-state.yaml")).await.unwrap();
    (node, client)
}

#[tokio::test]
async fn filters_select_executions() {
    let (_node, client) = node_with_tickets().await;
    for (size, team) in ["a,b", "a", "c\""].into_iter().enumerate() {
        client.start("ticket", json!({"team": team, "size": size})).id(format!("t{size}")).await.unwrap();
    }
    client.start("checkout", json!({})).id("c").await.unwrap();
    client.execution("c").result::<()>().await.unwrap_err();
    let all = Filter::default;
    let child = client.list(all().workflow("payment")).try_next().await.unwrap().unwrap();
    let later = child.created_at_ms + 3_600_000;
    let child = child.id.as_str();
    for (filter, mut expected) in [
        (all().workflows(["payment", "checkout"]), vec!["c", child]),
        (all().attribute_in("team", ["a,b", "c\""]), vec!["t0", "t2"]),
        (all().attribute_in("size", [0, 1]), vec!["t0", "t1"]),
        (all().attribute("*", "a"), vec!["t1"]),
        (all().problem("stuck"), vec![]),
        (all().error_code("CARD_DECLINED").workflows(["payment", "ticket"]), vec![child]),
        (all().parent("c"), vec![child]),
        (all().id_prefix("t1"), vec!["t1"]),
        (all().step("open"), vec!["t0", "t1", "t2"]),
        (all().finished_until_ms(later), vec!["c", child]),
        (all().finished_since_ms(later), vec![]),
    ] {
        let executions = client.list(filter.clone()).into_vec().await.unwrap();
        let mut ids: Vec<_> = executions.iter().map(|execution| execution.id.as_str()).collect();
        ids.sort_unstable();
        expected.sort_unstable();
        assert_eq!(ids, expected, "{filter:?}");
        assert_eq!(client.count(filter).await.unwrap().count, u64::try_from(ids.len()).unwrap());
    }
    for filter in [all().workflows([""; 0]), all().workflows(["a,b"]), all().attribute_in("team", [""; 0])] {
        assert!(matches!(client.list(filter.clone()).try_next().await, Err(Error::Setup(_))));
        assert!(matches!(client.count(filter).await, Err(Error::Setup(_))));
    }
}

#[tokio::test]
async fn the_feed_begins_now_and_resumes_at_a_cursor() {
    let (_node, client) = node_with_tickets().await;
    let options = || ChangeOptions::default().workflows(["pay*"]).statuses(["failed"]);
    let mut pages = client.follow_changes(options());
    let cursor = pages.try_next().await.unwrap().unwrap().cursor;
    client.start("payment", json!({})).id("p").await.unwrap();
    let change = loop {
        if let Some(change) = pages.try_next().await.unwrap().unwrap().changes.pop() {
            break change;
        }
    };
    assert!(change.execution_id == "p" && change.expected_failure, "{change:?}");
    for earlier in [options().cursor(cursor.clone()), options().start_at_oldest()] {
        assert_eq!(client.read_changes(earlier, Duration::ZERO).await.unwrap().changes[0].id, change.id);
    }
    assert!(matches!(client.read_changes(options().kinds([""; 0]), Duration::ZERO).await, Err(Error::Setup(_))));

    let (_other_node, other) = node_with_tickets().await;
    let error = other.follow_changes(options().cursor(cursor)).try_next().await.unwrap_err();
    assert_eq!(error.code(), Some("CURSOR_EXPIRED"));
}
