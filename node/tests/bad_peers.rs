//! Invalid traffic on the peer port. Each case is rejected in bounded time, the node keeps serving, and repeating the
//! case does not flood its log.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod support;

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::{StreamExt, stream};
use orbit_proto::peer::peer_service_client::PeerServiceClient;
use orbit_proto::peer::{Frame, FrameBatch, FrameKind, Hello};
use prost::Message;
use serde_json::Value;
use support::{Ask, Node, PATIENCE};
use tracing::Level;
use tracing_subscriber::layer::{Context, SubscriberExt};
use uuid::Uuid;

/// An invalid handshake and the expected rejection.
struct InvalidHandshake {
    what: &'static str,
    change: fn(&mut Hello),
    answer: &'static str,
}

const INVALID_HANDSHAKES: [InvalidHandshake; 6] = [
    InvalidHandshake {
        what: "of another cluster",
        change: |hello| hello.cluster = Uuid::from_u128(1).as_bytes().to_vec().into(),
        answer: "this node belongs to another cluster",
    },
    InvalidHandshake { what: "of no cluster", change: |hello| hello.cluster.clear(), answer: "another cluster" },
    InvalidHandshake {
        what: "of an older protocol",
        change: |hello| hello.protocol = 0,
        answer: "the caller uses protocol version 0, but this node uses 1",
    },
    InvalidHandshake {
        what: "of a newer protocol",
        change: |hello| hello.protocol = u32::MAX,
        answer: "the caller uses protocol version 4294967295, but this node uses 1",
    },
    InvalidHandshake {
        what: "that means another node",
        change: |hello| hello.target_node_id = 9,
        answer: "this is node 1, not 9",
    },
    InvalidHandshake {
        what: "that does not know the format of the cluster",
        change: |hello| hello.format = 0,
        answer: "node 7 (version 0.0.1) supports formats up to 1, but the cluster has format 6: \
                 start it with a newer version",
    },
];

/// First messages that are not a valid handshake. The node rejects them or closes the stream.
fn invalid_first_messages() -> Vec<(&'static str, FrameBatch)> {
    let frame = |kind: i32, body: &'static [u8]| FrameBatch {
        frames: vec![Frame { group: 0, seq: 0, kind, body: bytes::Bytes::from_static(body) }],
    };
    vec![
        ("no frame at all", FrameBatch::default()),
        ("a vote before a greeting", frame(FrameKind::Vote.into(), b"")),
        ("entries before a greeting", frame(FrameKind::Append.into(), b"\xff\xff\xff")),
        ("a kind that nobody knows", frame(99, b"")),
        ("a greeting that cannot be read", frame(FrameKind::Hello.into(), b"\x0a\xff\xff\xff\xff\x0f")),
    ]
}

/// Raw TCP input on which the node must close the connection.
fn raw() -> Vec<(&'static str, Vec<u8>)> {
    let preface: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    // HTTP/2 frame header: length (u24), type, flags, stream (u32).
    let huge = [preface, &[0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1]].concat();
    vec![
        ("HTTP/1.1", b"GET / HTTP/1.1\r\nhost: a\r\n\r\n".to_vec()),
        ("TLS", [&b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..], &[7; 500]].concat()),
        ("zeros", vec![0; 4_096]),
        ("a frame of HTTP/2 longer than any may be", huge),
        ("settings that are none", [preface, &[0, 0, 1, 4, 0, 0, 0, 0, 0, 7]].concat()),
        ("half a preface, then the end", preface[..9].to_vec()),
    ]
}

/// A tracing layer that counts the warnings of the peer network.
#[derive(Clone, Default)]
struct Warnings(Arc<AtomicUsize>);

impl<S: tracing::Subscriber> tracing_subscriber::Layer<S> for Warnings {
    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let of_peers = event.metadata().target().starts_with("orbit_raft::network");
        if of_peers && *event.metadata().level() <= Level::WARN {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }
}

async fn hello(node: &Node) -> Hello {
    let cluster: Value = serde_json::from_slice(&node.ask(Ask::new("GET", "/v1/cluster")).await.body).unwrap();
    let cluster: Uuid = cluster["cluster"].as_str().unwrap().parse().unwrap();
    Hello {
        protocol: 1,
        cluster: cluster.as_bytes().to_vec().into(),
        node_id: 7,
        incarnation: Uuid::from_u128(7).as_bytes().to_vec().into(),
        target_node_id: 1,
        format: orbit_actors::format::NEWEST,
        rules: vec![1],
        version: "0.0.1".to_owned(),
        ..Hello::default()
    }
}

/// Returns the node's response to the first message of an open stream, or `None` if the node closes the stream.
async fn exchange(peer: SocketAddr, first: FrameBatch) -> Option<Frame> {
    let mut client = PeerServiceClient::connect(format!("http://{peer}")).await.unwrap();
    let messages = stream::iter([first]).chain(stream::pending());
    let asked = async {
        let mut answers = client.exchange(messages).await.ok()?.into_inner();
        answers.next().await?.ok()?.frames.into_iter().next()
    };
    tokio::time::timeout(PATIENCE, asked).await.expect("an answer, or the end")
}

fn handshake_message(hello: &Hello) -> FrameBatch {
    let body = hello.encode_to_vec().into();
    FrameBatch { frames: vec![Frame { group: 0, seq: 0, kind: FrameKind::Hello.into(), body }] }
}

async fn answers(node: &Node, after: &str) {
    assert_eq!(node.ask(Ask::new("GET", "/v1/health")).await.status, 200, "after {after}");
    let frame = exchange(node.server.addresses.peer, handshake_message(&hello(node).await)).await.expect(after);
    assert_eq!(frame.kind(), FrameKind::Hello, "a peer is let in after {after}");
}

/// Sends bytes and waits until the node closes the connection.
fn assert_disconnects(peer: SocketAddr, bytes: &[u8], what: &str) {
    let mut stream = TcpStream::connect(peer).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    // Ignore write errors, because the node may close the connection during the write.
    let _ = stream.write_all(bytes);
    let _ = stream.shutdown(std::net::Shutdown::Write);
    let end = stream.read_to_end(&mut Vec::new());
    let late = end.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock);
    assert!(!late, "{what}: the node does not hang up");
}

#[tokio::test(flavor = "multi_thread")]
async fn non_peers_are_rejected_and_the_node_keeps_serving() {
    let warnings = Warnings::default();
    tracing::subscriber::set_global_default(tracing_subscriber::registry().with(warnings.clone())).unwrap();
    let node = Node::start().await;
    let peer = node.server.addresses.peer;
    answers(&node, "nothing").await;
    for InvalidHandshake { what, change, answer } in INVALID_HANDSHAKES {
        let mut hello = hello(&node).await;
        change(&mut hello);
        let before = warnings.0.load(Ordering::SeqCst);
        for _ in 0..20 {
            let frame = exchange(peer, handshake_message(&hello)).await.expect(what);
            assert_eq!(frame.kind(), FrameKind::Refused, "{what}");
            let said = String::from_utf8(frame.body.to_vec()).unwrap();
            assert!(said.contains(answer), "{what}: {said}");
        }
        let lines = warnings.0.load(Ordering::SeqCst) - before;
        assert!(lines <= 1, "{what}: {lines} lines of the log for the same thing");
        answers(&node, what).await;
    }
    for (what, first) in invalid_first_messages() {
        let answer = exchange(peer, first).await;
        assert!(answer.is_none_or(|frame| frame.kind() == FrameKind::Refused), "{what}");
        answers(&node, what).await;
    }
    for (what, bytes) in raw() {
        tokio::task::spawn_blocking(move || assert_disconnects(peer, &bytes, what)).await.unwrap();
        answers(&node, what).await;
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_connections_time_out_and_stop_counting_towards_the_limit() {
    let node = Node::start_with(&[("limits.connections", "16")]).await;
    let peer = node.server.addresses.peer;
    let silent = |bytes: &'static [u8]| {
        let mut stream = TcpStream::connect(peer).unwrap();
        stream.write_all(bytes).unwrap();
        stream
    };
    // Exceed the connection limit with clients that send nothing, half a preface, or a preface but no frame.
    let all: [&[u8]; 3] = [b"", b"PRI * HT", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"];
    let silent: Vec<_> = (0..48).map(|n| silent(all[n % 3])).collect();
    // Check that the node accepts a peer once the silent clients have timed out, although they keep their sockets open.
    let let_in = async {
        loop {
            let asked =
                tokio::time::timeout(Duration::from_secs(1), exchange(peer, handshake_message(&hello(&node).await)));
            if asked.await.is_ok_and(|frame| frame.is_some()) {
                return;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(120), let_in).await.expect("a peer is let in");
    drop(silent);
    node.server.stop().await.unwrap();
}

/// Each unfinished request holds its body in memory, so the node must limit the total size of those bodies.
#[tokio::test(flavor = "multi_thread")]
async fn unfinished_large_requests_do_not_block_small_ones() {
    const LENGTH: usize = 4 << 20;
    let node = Node::start().await;
    let address = node.http();
    let begin = || {
        let mut stream = TcpStream::connect(address).unwrap();
        let head = format!(
            "POST /v1/executions HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/json\r\n\
             content-length: {LENGTH}\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).unwrap();
        stream.write_all(&vec![b' '; LENGTH - 200]).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    };
    let is_refused = |mut stream: TcpStream| {
        // Finish the body first. The node responds only after the body ends, because a client that is disconnected
        // while sending may miss the response.
        let _ = stream.write_all(&[b' '; 200]);
        let mut answer = [0; 12];
        stream.read_exact(&mut answer).is_ok_and(|()| answer.ends_with(b" 429"))
    };
    // 64 requests fill the node's memory budget of 256 MiB. The node reads them in any order, so a further request may
    // displace one of them.
    let mut all: Vec<_> = (0..64).map(|_| begin()).collect();
    while !is_refused(begin()) {
        assert!(all.len() < 128, "the node accepts twice its budget");
        all.push(begin());
    }
    let small = node.ask(Ask::new("POST", "/v1/executions").json(r#"{"workflow": "none"}"#)).await;
    assert_eq!(small.status, 404, "{}", small.text());
    drop(all);
    node.server.stop().await.unwrap();
}

/// If the node kept the old connections open, two processes started from the same data could both act as the same peer.
#[tokio::test(flavor = "multi_thread")]
async fn node_closes_old_connections_when_a_peer_restarts() {
    let node = Node::start().await;
    let peer = node.server.addresses.peer;
    let started = |hello: Hello, starts: u64| Hello {
        starts,
        process: Uuid::from_u128(u128::from(starts)).as_bytes().to_vec().into(),
        ..hello
    };
    let mut client = PeerServiceClient::connect(format!("http://{peer}")).await.unwrap();
    let older = handshake_message(&started(hello(&node).await, 4));
    let mut answers =
        client.exchange(stream::iter([older.clone()]).chain(stream::pending())).await.unwrap().into_inner();
    assert_eq!(answers.next().await.unwrap().unwrap().frames[0].kind(), FrameKind::Hello);
    let newer = exchange(peer, handshake_message(&started(hello(&node).await, 5))).await.unwrap();
    assert_eq!(newer.kind(), FrameKind::Hello);
    let end = async { while answers.next().await.is_some_and(|answer| answer.is_ok()) {} };
    tokio::time::timeout(PATIENCE, end).await.expect("the older connection ends");
    assert_eq!(exchange(peer, older).await.unwrap().kind(), FrameKind::Stale);
    node.server.stop().await.unwrap();
}
