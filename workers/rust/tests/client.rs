//! The client against a node.

use orbit_sdk::Error;
use serde_json::json;
use tokio::net::TcpSocket;

use crate::support::{Node, connect};

#[tokio::test]
async fn operations_work_with_one_node_down() {
    let node = Node::start("").await;
    let down = TcpSocket::new_v4().unwrap();
    down.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let client = connect(format!("{}, {}", down.local_addr().unwrap(), node.address)).await;

    let execution = client.start("waiting", json!({"n": 7})).id("w-1").await.unwrap();
    client.start("waiting", json!({"n": 7})).id("w-1").await.unwrap();
    assert_eq!(client.start("waiting", json!({"n": 8})).id("w-1").await.unwrap_err().code(), Some("EXECUTION_EXISTS"));
    assert_eq!(
        client.start("waiting", json!({"n": 7})).version("2.0.0").await.unwrap_err().code(),
        Some("WORKFLOW_NOT_FOUND")
    );
    assert_eq!(execution.query::<u8>("given").await.unwrap(), 7);

    execution.signal_once("paid", 5, "invoice-1").await.unwrap();
    assert_eq!(client.execution("w-1").result::<u8>().await.unwrap(), 5);
    assert!(matches!(execution.result::<String>().await, Err(Error::Json(_))));
    execution.signal_once("paid", 5, "invoice-1").await.unwrap();
    assert_eq!(execution.signal("paid", 5).await.unwrap_err().code(), Some("EXECUTION_FINISHED"));

    let execution = client.start("waiting", json!({})).await.unwrap();
    execution.cancel("ordered twice").await.unwrap();
    let result = tokio::spawn(async move { execution.result::<()>().await }).await.unwrap();
    assert!(matches!(result, Err(Error::Execution { status, .. }) if status == "CANCELLED"));
}

#[tokio::test]
async fn an_output_omitted_from_the_state_is_fetched() {
    let node = Node::start("").await;
    let execution = connect(&node.address).await.start("waiting", json!({})).await.unwrap();
    // The state has room for the output of the step, but not also for that of the execution.
    execution.signal("paid", "x".repeat(2_000_000)).await.unwrap();
    assert_eq!(execution.result::<String>().await.unwrap().len(), 2_000_000);
}
