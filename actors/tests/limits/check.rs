//! The consistency check finds corrupt claims and permits, and accepts messages in transit.

use bytes::Bytes;
use orbit_raft::disk::RocksDisk;
use orbit_raft::state_store::key::slot_of;
use orbit_wire::api::{GetLimitRequest, LimitSettings};
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    Claim, LimitKeyState, LimitRevision, LimitTotals, Message, PermitRequest, PermitResponse, PermitRow,
};

use super::{Setup, WORKFLOWS, task_limit};
use crate::check::{put, rows};
use crate::support::{close, deploy, eventually, open_with_state, poll, register, settings};

const SHARDS: u16 = 2;
const OUTBOX: u8 = 11;
const CLAIMS: u8 = 20;
const PERMITS: u8 = 21;
/// The position of a row's kind in its key, after the group, the table and the slot.
const KIND: usize = 5;

type Row = (Vec<u8>, Bytes);

fn encode(row: &impl prost::Message) -> Vec<u8> {
    [vec![1], row.encode_to_vec()].concat()
}

fn edited<M: prost::Message + Default>(row: &Row, edit: impl FnOnce(&mut M)) -> Option<Vec<u8>> {
    let mut value = M::decode(&row.1[1..]).unwrap();
    edit(&mut value);
    Some(encode(&value))
}

fn find(state: &RocksDisk, table: u8, prefix: &str) -> Row {
    let mut all = (0..SHARDS).flat_map(|shard| rows(state, shard, table));
    all.find(|(key, _)| key[KIND..].starts_with(prefix.as_bytes())).unwrap()
}

async fn findings(setup: &Setup) -> Vec<String> {
    let shards = setup.node.check_cluster(None).await.unwrap().shards;
    shards.into_iter().flat_map(|shard| shard.findings).map(|finding| finding.found).collect()
}

/// An idle node on which `holder` runs, and `waiter` waits for the rate of the key `z`.
async fn idle_node() -> (Setup, RocksDisk) {
    let (home, mut settings) = (tempfile::tempdir().unwrap(), settings(SHARDS));
    settings.session_timeout *= 100;
    let (node, state) = open_with_state(home.path(), settings).await;
    deploy(&node, WORKFLOWS).await;
    let setup = Setup { worker: register(&node, "worker", &["work"]).await, node, home };
    setup.set("bank", LimitSettings { rate: Some("1/h".into()), key: Some("input.k".into()), ..task_limit(2) }).await;
    setup.start("job", "holder", r#"{"k": "z"}"#).await;
    setup.take("holder").await;
    setup.start("job", "waiter", r#"{"k": "z"}"#).await;
    let is_idle = || (0..SHARDS).all(|shard| rows(&state, shard, OUTBOX).is_empty());
    eventually("empty outboxes", async || is_idle().then_some(())).await;
    (setup, state)
}

#[tokio::test(flavor = "multi_thread")]
async fn check_finds_missing_and_corrupt_rows_of_limits() {
    let (setup, state) = idle_node().await;
    let [holds, waits] = ["cholder", "cwaiter"].map(|prefix| find(&state, CLAIMS, prefix));
    let [holder, waiter, key, totals, due] = ["h", "w", "k", "t", "d"].map(|kind| find(&state, PERMITS, kind));
    let revision: Row = (vec![0, 0, 38, 0, 0, b'r'], encode(&LimitRevision { revision: 1 }).into());
    let cases = [
        (&holds, None, "a leaked permit"),
        (&waits, None, "no longer waits"),
        (&holder, None, "the limit does not count"),
        (&waiter, None, "not in the limit's queue"),
        (&key, None, "without a key state"),
        (&totals, None, "without totals"),
        (&due, None, "no row in the due index"),
        (&revision, None, "revision 0"),
        (&revision, Some(vec![9]), "limits is damaged"),
        (&waits, Some(vec![9]), "claims is damaged"),
        (&key, Some(vec![9]), "permits is damaged"),
        (&holds, edited(&holds, |claim: &mut Claim| claim.attempt += 1), "not current"),
        (&holds, edited(&holds, |claim: &mut Claim| claim.created_at_ms -= 1), "has ended"),
        (&holds, edited(&holds, |claim: &mut Claim| claim.permits[0].granted_revision = None), "without its permit"),
        (&holder, edited(&holder, |row: &mut PermitRow| row.reserves_token = true), "or token"),
        (&waiter, edited(&waiter, |row: &mut PermitRow| row.ticket ^= 1), "wrong position"),
        (&key, edited(&key, |key: &mut LimitKeyState| key.reserved = 7), "7 reserved"),
        (&key, edited(&key, |key: &mut LimitKeyState| key.due_ms = None), "a stale row"),
        (&key, edited(&key, |key: &mut LimitKeyState| key.queue_start = vec![9].into()), "before the start"),
        (&totals, edited(&totals, |totals: &mut LimitTotals| totals.keys = 7), "7 keys"),
    ];
    for ((key, original), planted, expected) in cases {
        put(&state, key, planted.as_deref());
        let found = findings(&setup).await;
        assert!(found.iter().any(|one| one.contains(expected)), "{expected}: {found:?}");
        put(&state, key, Some(original));
    }
    assert_eq!(findings(&setup).await, [""; 0]);
    drop(state);
    close(setup.node).await;
}

/// Nothing wakes the sender, so these messages stay in transit, as in a restored cluster that is still paused.
#[tokio::test(flavor = "multi_thread")]
async fn check_accepts_a_mismatch_that_an_undelivered_message_will_resolve() {
    let (setup, state) = idle_node().await;
    let (claim, waiter) = (find(&state, CLAIMS, "cwaiter"), find(&state, PERMITS, "w"));
    let mut former = 0;
    let changed = edited(&claim, |claim: &mut Claim| former = std::mem::replace(&mut claim.permits[0].ticket, 7));
    put(&state, &claim.0, changed.as_deref());
    let request = |ticket| Body::PermitRequest(PermitRequest { ticket, ..Default::default() });
    let response = Body::PermitResponse(PermitResponse { ticket: 7, ..Default::default() });
    for (sender, body, remaining) in [
        (&claim, request(former), "a wait that is not in the limit's queue"),
        (&claim, request(7), "a waiter that no longer waits"),
        (&waiter, response, "a waiter that no longer waits"),
    ] {
        let key = [&sender.0[..2], &[OUTBOX, 0, 0], &slot_of(b"other").to_be_bytes(), &[0; 12]].concat();
        put(&state, &key, Some(&encode(&Message { to: "other".into(), from: "waiter".into(), body: Some(body) })));
        assert_eq!(findings(&setup).await, [remaining]);
        put(&state, &key, None);
    }
    drop(state);
    close(setup.node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_keys_without_waiters_pass_the_check_and_do_not_hide_a_key_with_waiters() {
    let (setup, state) = idle_node().await;
    let ((key, _), totals) = (find(&state, PERMITS, "k"), find(&state, PERMITS, "t"));
    for number in 0..11_000 {
        put(&state, &[&key[..key.len() - 1], number.to_string().as_bytes()].concat(), Some(&[1]));
    }
    put(&state, &totals.0, edited(&totals, |totals: &mut LimitTotals| totals.keys += 11_000).as_deref());
    let shown = setup.node.limit(&GetLimitRequest { name: "bank".into(), key: None }).await.unwrap();
    assert_eq!((shown.sampled, shown.keys.len(), &*shown.keys[0].key), (true, 50, "z"));
    assert!(shown.keys[0].next_grant_at_ms.is_some());
    drop(state);
    close(setup.node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_accepts_permits_that_change_hands_and_tasks_that_are_stopping() {
    let setup = Setup::new().await;
    setup.set("bank", LimitSettings { rate: Some("500/s".into()), ..task_limit(4) }).await;
    setup.set("few", LimitSettings { workflow: Some("fan".into()), concurrency: Some(3), ..Default::default() }).await;
    setup.start("job", "stopping", "{}").await;
    setup.take("stopping").await;
    setup.node.cancel("stopping", "", true).await.unwrap();
    let load = async {
        for number in 0..=u32::MAX {
            setup.start("fan", &format!("fan{number}"), r#"{"n": 3}"#).await;
            setup.complete(&poll(&setup.node, &setup.worker).await).await;
        }
    };
    let checks = async {
        while setup.node.show("fan30", None).await.is_err() {
            assert_eq!(findings(&setup).await, [""; 0]);
        }
    };
    tokio::select! {
        () = load => {}
        () = checks => {}
    }
    close(setup.node).await;
}
