//! The reply to a signal, on every node of a cluster.

use std::time::Duration;

use orbit_actors::api::SendSignal;
use orbit_wire::api::WaitReplyRequest;

use crate::support::nodes::Cluster;
use crate::support::{Node, deploy, json, retry, settings, start};

async fn ask(node: &Node) -> String {
    let (execution_id, signal, dedup_id) = ("c".to_owned(), "go".to_owned(), Some("a".to_owned()));
    let signal = SendSignal { execution_id, signal, payload: json("7"), dedup_id, start: Some(start("w", "c", "{}")) };
    let sent = retry("the signal", || node.signal(signal.clone())).await.unwrap();
    let request = WaitReplyRequest { execution_id: "c".into(), run: sent.run, seq: sent.seq, ..Default::default() };
    let response = retry("the reply", || node.wait_reply(&request, Duration::from_secs(60))).await.unwrap();
    String::from_utf8(response.reply.unwrap().to_vec()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn repeated_signal_gets_the_same_reply_on_every_node_and_after_a_failover() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let steps = "[{id: a, await: {signal: go}}, {id: b, sleep: 2s}, \
                 {id: c, after: [b], compute: steps.a.output * 6, reply_to: a}]";
    deploy(cluster.node(1), &format!("{{name: w, version: 1.0.0, signals: {{go: {{}}}}, steps: {steps}}}")).await;
    assert_eq!(futures::future::join_all([1, 2, 3].map(|number| ask(cluster.node(number)))).await, ["42"; 3]);
    let leader = (1..=3).find(|number| crate::support::nodes::leads(cluster.node(*number)) > 0).unwrap();
    cluster.stop(leader).await;
    assert_eq!(ask(cluster.node(leader % 3 + 1)).await, "42");
    cluster.end().await;
}
