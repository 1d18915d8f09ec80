//! Mixed cluster formats (admission, upgrade and rollback), and changes of a node's address or name.

use std::time::Duration;

use orbit_actors::api::{BatchAction, ListExecutions, StartBatch};
use orbit_actors::engine::membership;
use orbit_actors::engine::{FormatUpgrade, UpgradeMode};
use orbit_actors::error::Code;
use orbit_actors::format::{NEWEST, knows};
use orbit_actors::internal::{BatchRequest, ChangeFilter, FeedStart};
use orbit_raft::network::GrpcTransport;
use orbit_raft::{PeerAddress, SupportedFormats};
use uuid::Uuid;
use workflow::document::Format;

use crate::support::nodes::Cluster;
use crate::support::{begin, deploy, eventually, settings, start, within};

const DOCUMENT: &str = r#"
name: waits
version: 1.0.0
steps: [{id: nap, sleep: "1h"}]
"#;

/// The supported formats of a future version.
fn next() -> SupportedFormats {
    SupportedFormats { version: "9.1.0".to_owned(), format: NEWEST + 1, ..knows() }
}

async fn refused(cluster: &Cluster, at: u64) -> String {
    let error = cluster.node(at).upgrade_format(UpgradeMode::Do).await.unwrap_err();
    assert_eq!(error.code, Code::ClusterFormat);
    error.message
}

/// Waits until the node list shows these supported formats.
async fn await_formats(cluster: &Cluster, formats: [u32; 3]) {
    eventually("what the nodes say of themselves", async || {
        let nodes = cluster.node(1).nodes().await.ok()?;
        (nodes.iter().map(|node| node.format).collect::<Vec<_>>() == formats).then_some(())
    })
    .await;
}

async fn restart(cluster: &mut Cluster, number: u64, knows: SupportedFormats) {
    let address = cluster.address(number);
    cluster.stop(number).await;
    cluster.settings.knows = knows;
    cluster.restart(number, &address).await;
    cluster.settled(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn format_upgrade_needs_every_node_and_rollback_works_until_then() {
    let mut cluster = Cluster::start(3, settings(3)).await;
    deploy(cluster.node(1), DOCUMENT).await;
    let same = FormatUpgrade { from: NEWEST, to: NEWEST, raised: false };
    assert_eq!(
        cluster.node(2).upgrade_format(UpgradeMode::Do).await.unwrap(),
        same,
        "a new cluster begins with the newest"
    );

    // The nodes are upgraded one at a time. Each announces the new format but does not write it yet.
    restart(&mut cluster, 1, next()).await;
    await_formats(&cluster, [NEWEST + 1, NEWEST, NEWEST]).await;
    assert!(begin(cluster.node(1), start("waits", "mixed", "{}")).await);
    let why = refused(&cluster, 1).await;
    assert!(why.contains("node 2 \"n2\"") && why.contains("version 9.1.0"), "{why}");
    restart(&mut cluster, 1, knows()).await;
    await_formats(&cluster, [NEWEST; 3]).await;
    for number in 1..=3 {
        restart(&mut cluster, number, next()).await;
    }
    await_formats(&cluster, [NEWEST + 1; 3]).await;

    // The upgrade is refused while a node is unreachable, because that node may have been rolled back.
    let address = cluster.address(3);
    cluster.stop(3).await;
    let why = refused(&cluster, 1).await;
    assert!(why.contains("node 3 \"n3\" is unreachable"), "{why}");
    cluster.restart(3, &address).await;
    cluster.settled(3).await;
    let raised = FormatUpgrade { from: NEWEST, to: NEWEST + 1, raised: false };
    assert_eq!(cluster.node(3).upgrade_format(UpgradeMode::Try).await.unwrap(), raised);
    assert_eq!(cluster.node(2).format().unwrap(), NEWEST);
    assert_eq!(
        cluster.node(3).upgrade_format(UpgradeMode::Do).await.unwrap(),
        FormatUpgrade { raised: true, ..raised }
    );
    let again = FormatUpgrade { from: NEWEST + 1, to: NEWEST + 1, raised: false };
    assert_eq!(cluster.node(1).upgrade_format(UpgradeMode::Do).await.unwrap(), again);

    assert_older_version_is_refused(&mut cluster).await;
    cluster.settings.knows = next();
    cluster.restart(3, &address).await;
    cluster.settled(3).await;
    assert_eq!(cluster.node(3).show("mixed", None).await.unwrap().summary.status, "RUNNING");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn expression_extensions_are_deployed_only_after_the_upgrade_from_format_2() {
    const ROUNDS: &str = "{name: rounds, version: 1.0.0, steps: [{id: a, compute: 'math.round(2.5)'}]}";
    let both = format!("{DOCUMENT}---\n{ROUNDS}");
    let mut before = settings(3);
    before.knows = SupportedFormats { version: "0.5.0".to_owned(), format: 2, ..knows() };
    let mut cluster = Cluster::start(3, before).await;
    for number in 1..=3 {
        restart(&mut cluster, number, knows()).await;
        // The deployment is refused even when every node runs the new version: until the format upgrade, any node may
        // be rolled back.
        let error = cluster.node(number).deploy(&both, Format::Yaml).await.unwrap_err();
        assert_eq!(error.code, Code::ClusterFormat, "{error}");
        for part in ["rounds 1.0.0 uses `math.round`", "has format 2", "version 0.6.0", "orbit cluster raise"] {
            assert!(error.message.contains(part), "{error}");
        }
    }
    let formats = format!("check_formats: true\n{DOCUMENT}");
    let error = cluster.node(1).deploy(&formats, Format::Yaml).await.unwrap_err();
    assert!(error.code == Code::ClusterFormat && error.message.contains("uses `check_formats`"), "{error}");
    assert!(cluster.node(1).workflows().await.unwrap().is_empty(), "a refused source registers nothing");
    deploy(cluster.node(1), DOCUMENT).await;

    await_formats(&cluster, [NEWEST; 3]).await;
    let raised = cluster.node(1).upgrade_format(UpgradeMode::Do).await.unwrap();
    assert_eq!(raised, FormatUpgrade { from: 2, to: NEWEST, raised: true });
    deploy(cluster.node(3), &both).await;
    assert!(begin(cluster.node(2), start("rounds", "rounded", "{}")).await);
    let is_completed =
        async || (cluster.node(1).show("rounded", None).await.ok()?.summary.status == "COMPLETED").then_some(());
    eventually("the end of the execution", is_completed).await;
    cluster.end().await;
}

/// Asserts that the older version can neither open its data nor join as a new node.
async fn assert_older_version_is_refused(cluster: &mut Cluster) {
    let address = cluster.address(3);
    eventually("the raise at node 3", async || (cluster.node(3).format().ok()? == NEWEST + 1).then_some(())).await;
    cluster.stop(3).await;
    cluster.settings.knows = knows();
    let error = cluster.try_restart(3, &address).await.unwrap_err();
    assert_eq!(error.code, Code::ClusterFormat);
    assert!(error.message.contains("start this node with version 9.1.0"), "{error}");
    let (seed, nowhere) = (PeerAddress(cluster.address(1)), PeerAddress("127.0.0.1:1".to_owned()));
    let joined = membership::join(&GrpcTransport, &seed, "n4", &nowhere, Uuid::new_v4(), knows());
    let error = within(20, "a refusal", joined).await.unwrap_err();
    assert_eq!(error.code, Code::ClusterFormat, "{error}");
    assert!(error.message.contains("\"n4\"") && error.message.contains("version 9.1.0"), "{error}");
    assert_eq!(cluster.node(1).nodes().await.unwrap().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_rejoins_at_a_new_address() {
    let mut cluster = Cluster::start(3, settings(3)).await;
    deploy(cluster.node(1), DOCUMENT).await;
    for number in [3, 1] {
        let before = cluster.address(number);
        cluster.stop(number).await;
        // Keep the old address bound, with a listener that never responds.
        let _taken = tokio::net::TcpListener::bind(&before).await.unwrap();
        cluster.restart(number, "127.0.0.1:0").await;
        let now = cluster.address(number);
        assert_ne!(now, before);
        cluster.settled(3).await;
        let id = format!("after-{number}");
        assert!(begin(cluster.node(number), start("waits", &id, "{}")).await);
        eventually("the new address, known to all", async || {
            for at in 1..=3 {
                let nodes = cluster.node(at).nodes().await.ok()?;
                nodes.iter().find(|node| node.id == number && node.address == now)?;
            }
            Some(())
        })
        .await;
    }
    cluster.end().await;
}

/// A node with a wrong `peer.advertise` receives no log entries. Once the address is corrected, the node must announce
/// the new address without waiting for entries first.
#[tokio::test(start_paused = true)]
async fn node_rejoins_after_its_advertised_address_is_corrected() {
    const WRONG_ADDRESS: &str = "127.0.0.1:1";
    let mut cluster = Cluster::start(3, settings(3)).await;
    let address = cluster.address(2);
    cluster.stop(2).await;
    cluster.restart_advertising(2, &address, Some(WRONG_ADDRESS)).await.unwrap();
    let known = async || {
        let nodes = cluster.node(1).nodes().await.ok()?;
        nodes.iter().find(|node| node.id == 2 && node.address == WRONG_ADDRESS).map(drop)
    };
    eventually("the wrong address, known to the others", known).await;
    cluster.stop(2).await;
    cluster.restart(2, &address).await;
    cluster.settled(3).await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_another_node_is_not_opened() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    let address = cluster.address(1);
    cluster.stop(1).await;
    std::fs::rename(cluster.dir.path().join("1"), cluster.dir.path().join("2")).unwrap();
    let error = cluster.try_restart(2, &address).await.unwrap_err();
    assert_eq!(error.code, Code::InvalidRequest);
    assert!(error.message.contains("node.name to \"n1\""), "{error}");
}

#[tokio::test(start_paused = true)]
async fn batch_options_are_stored_only_after_the_upgrade_from_format_3() {
    let mut before = settings(3);
    before.knows = SupportedFormats { version: "0.7.0".to_owned(), format: 3, ..knows() };
    let mut cluster = Cluster::start(3, before).await;
    let filter = ListExecutions { since_ms: Some(0), ..ListExecutions::default() };
    let plain = BatchRequest::new(StartBatch { filter, action: BatchAction::Pause, dry_run: false });
    let mut requests = [plain.clone(), plain.clone(), plain.clone()];
    requests[0].note = Some("why".to_owned());
    requests[1].execution_ids = Some(vec!["a".to_owned()]);
    requests[2].query.conditions.id_prefix = Some("a".to_owned());
    cluster.node(1).submit_batch(plain).await.unwrap();
    for request in requests.clone() {
        assert_eq!(cluster.node(1).submit_batch(request).await.unwrap_err().code, Code::ClusterFormat);
    }
    for number in 1..=3 {
        restart(&mut cluster, number, knows()).await;
    }
    await_formats(&cluster, [NEWEST; 3]).await;
    cluster.node(1).upgrade_format(UpgradeMode::Do).await.unwrap();
    for request in requests {
        eventually("the batch", async || cluster.node(1).submit_batch(request.clone()).await.ok()).await;
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn change_feed_and_business_state_begin_with_the_upgrade_from_format_5() {
    let mut before = settings(3);
    before.knows = SupportedFormats { version: "0.9.0".to_owned(), format: 5, ..knows() };
    let mut cluster = Cluster::start(3, before).await;
    for number in 1..=3 {
        restart(&mut cluster, number, knows()).await;
    }
    let node = cluster.node(1);
    for field in ["expected_failures: [DECLINED]", "attributes: {stage: {type: string, mutable: true}}"] {
        let error = node.deploy(&format!("{field}{DOCUMENT}"), Format::Yaml).await.unwrap_err();
        assert_eq!(error.code, Code::ClusterFormat, "{error}");
    }
    assert_eq!(node.change_cursor(FeedStart::Oldest).await.unwrap_err().code, Code::ClusterFormat);
    deploy(node, DOCUMENT).await;
    assert!(begin(node, start("waits", "before", "{}")).await);

    await_formats(&cluster, [NEWEST; 3]).await;
    node.upgrade_format(UpgradeMode::Do).await.unwrap();
    for number in 1..=3 {
        eventually("the feed", async || cluster.node(number).change_cursor(FeedStart::Now).await.ok()).await;
    }
    let cursor = node.change_cursor(FeedStart::Oldest).await.unwrap();
    let filter = ChangeFilter { scope: vec!["*".to_owned()], ..ChangeFilter::default() };
    let wait = Duration::from_secs(30);
    let (page, _) = tokio::join!(
        node.read_changes(&cursor, &filter, 10, wait),
        begin(cluster.node(2), start("waits", "after", "{}"))
    );
    assert_eq!(Vec::from_iter(page.unwrap().changes.into_iter().map(|change| change.execution_id)), ["after"]);

    // A node that is cut off must send its readers elsewhere.
    cluster.stop(2).await;
    cluster.stop(3).await;
    let read = async || cluster.node(1).read_changes(&cursor, &filter, 10, Duration::ZERO).await.err();
    assert_eq!(eventually("the loss of all shards", read).await.code, Code::NoLeader);
    cluster.end().await;
}
