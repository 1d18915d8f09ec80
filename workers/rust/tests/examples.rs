//! The example programs against a node.

use std::process::Stdio;

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use crate::support::{Node, connect};

#[tokio::test]
async fn the_readme_program_runs_as_printed() {
    let source = include_str!("../examples/checkout.rs");
    let program = &source[source.find("use ").unwrap()..];
    assert!(include_str!("../README.md").contains(&format!("```rust\n{program}```")));

    let node = Node::start("").await;
    let mut checkout = Command::new(env!("CARGO_BIN_EXE_orbit-sdk-checkout"));
    let output = checkout.env("ORBIT_ADDRESSES", &node.address).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(output.stdout, b"charged 500 cents\n");
}

/// An HTTP CONNECT proxy that sends every connection to `address`.
async fn proxy(listener: TcpListener, address: String) {
    loop {
        let mut request = BufReader::new(listener.accept().await.unwrap().0).lines();
        let mut node = TcpStream::connect(&address).await.unwrap();
        tokio::spawn(async move {
            while request.next_line().await?.is_some_and(|line| !line.is_empty()) {}
            request.get_mut().write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            tokio::io::copy_bidirectional(request.get_mut(), &mut node).await
        });
    }
}

#[tokio::test]
async fn order_fulfilment_ships_and_compensates_through_a_proxy() {
    let node = Node::start("--http-names=node.localhost").await;
    let client = connect(&node.address).await;
    client.deploy(include_str!("../../../examples/order-fulfilment/order-fulfilment.yaml")).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut shop = Command::new(env!("CARGO_BIN_EXE_orbit-sdk-order-fulfilment"))
        .env_clear()
        .env("ORBIT_ADDRESSES", "node.localhost:0") // Only the proxy knows the port.
        .env("HTTPS_PROXY", format!("http://{}", listener.local_addr().unwrap()))
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    tokio::spawn(proxy(listener, node.address.clone()));

    let order = async |id: &str, country: &str| {
        let items = json!([{"sku": "lamp", "cents": 4500}]);
        let input = json!({"order_id": id, "email": "shop@example.com", "country": country, "items": items});
        client.start("order-fulfilment", input).await?.result::<Value>().await
    };
    assert_eq!(order("o-1", "SE").await.unwrap(), json!({"parcel": "parcel-o-1", "cents": 4500, "confirmed": true}));
    assert_eq!(order("o-2", "AQ").await.unwrap_err().code(), Some("DESTINATION_REFUSED"));

    shop.start_kill().unwrap();
    let effects = String::from_utf8(shop.wait_with_output().await.unwrap().stdout).unwrap();
    assert_eq!(effects.matches("payments.refund o-2\n").count(), 1, "{effects}");
}
