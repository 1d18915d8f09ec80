//! Durable functions, driven by a worker that speaks the protocol.

use std::collections::BTreeMap;
use std::time::Duration;

use orbit_actors::api::{Redrive, Registered, SendSignal, Task};
use orbit_actors::internal::FunctionUpdate;
use orbit_wire::api::{LimitSettings, ListKeyedSignalsRequest, SetLimitRequest, SignalByKeyRequest};
use orbit_wire::worker::{self as pb, FunctionEntry, UpdateFunctionRequest, UpdateFunctionResponse};
use tokio::time::sleep;

use crate::support::counting::count;
use crate::support::nodes::{Cluster, leads};
use crate::support::{
    Node, begin, deploy, end, eventually, is_paused, json, poll, register, retry, settings, start, within,
};

const WORKFLOW: &str = "
name: w
version: 1.0.0
signals: {go: {}}
functions: {f: {version: 1.0.0, uses: {signals: [go]}}}
steps: [{id: main, function: f}]
";
const INLINE: &str = r#"{"kind":"inline"}"#;
const AWAIT: &str = r#"{"kind":"await","target":"go","build_id":"a"}"#;

fn entry(action: &str, step: &str, payload: &str) -> FunctionEntry {
    let payload = Some(payload.to_owned().into());
    FunctionEntry { action: action.into(), step: step.into(), payload, ..Default::default() }
}

fn add(step: &str, spec: &'static str) -> FunctionEntry {
    FunctionEntry { spec: Some(spec.into()), payload: None, ..entry("add", step, "") }
}

fn completed(task: &pb::Task, output: &str) -> FunctionEntry {
    FunctionEntry { token: task.token.clone(), ..entry("complete", "", output) }
}

struct Activation {
    node: Node,
    session: Registered,
    task: Task,
    cursor: u64,
}

impl Activation {
    async fn start(node: &Node, id: &str) -> Self {
        deploy(node, WORKFLOW).await;
        begin(node, start("w", id, "{}")).await;
        Self::take(node).await
    }

    async fn take(node: &Node) -> Self {
        let session = register(node, "w", &["f()"]).await;
        Self { node: node.clone(), task: poll(node, &session).await, session, cursor: 0 }
    }

    async fn send(&mut self, request: UpdateFunctionRequest) -> UpdateFunctionResponse {
        let request = UpdateFunctionRequest { token: self.task.token.clone(), cursor: self.cursor, ..request };
        let send = || self.node.update_function(FunctionUpdate::decode(request.clone()).unwrap());
        let response = retry("an update", send).await.unwrap();
        self.cursor = response.cursor;
        response
    }

    async fn update(&mut self, entries: impl IntoIterator<Item = FunctionEntry>) -> UpdateFunctionResponse {
        self.send(UpdateFunctionRequest { entries: Vec::from_iter(entries), free_slots: 9, ..Default::default() }).await
    }

    /// Fails if only the timeout would end the wait.
    async fn wait(&mut self, entries: Vec<FunctionEntry>) -> UpdateFunctionResponse {
        let request = UpdateFunctionRequest { entries, wait_ms: 20_000, free_slots: 9, ..Default::default() };
        within(10, "news", self.send(request)).await
    }

    async fn journal(&mut self) -> Vec<pb::FunctionStep> {
        let mut steps = Vec::new();
        let mut journal_after = Some(String::new());
        while journal_after.is_some() {
            let page =
                self.send(UpdateFunctionRequest { journal_after, build_id: "a".into(), ..Default::default() }).await;
            steps.extend(page.steps);
            journal_after = page.journal_after;
        }
        steps
    }
}

async fn signal(node: &Node, id: &str) {
    let execution_id = id.into();
    let signal = "go".into();
    node.signal(SendSignal { execution_id, signal, payload: json("7"), dedup_id: None, start: None }).await.unwrap();
}

async fn later<T>(action: impl Future<Output = T>) -> T {
    sleep(Duration::from_millis(100)).await;
    action.await
}

fn number_of(cluster: &Cluster, led_shards: usize) -> u64 {
    (1..=3).find(|number| leads(cluster.node(*number)) == led_shards).unwrap()
}

#[tokio::test(start_paused = true)]
async fn chain_through_a_follower_costs_one_commit_per_step_and_survives_a_failover() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let leader = number_of(&cluster, 1);
    let mut code = Activation::start(cluster.node(number_of(&cluster, 0)), "e").await;
    let mut task = code.update([add("main.s@0", INLINE)]).await.tasks.remove(0);
    let entries = || cluster.node(leader).replicas().into_iter().find(|(group, _)| *group == 1).unwrap().1.last_index;
    let before = entries().unwrap();
    for number in 1..=50 {
        task = code.update([completed(&task, "1"), add(&format!("main.s@{number}"), INLINE)]).await.tasks.remove(0);
    }
    assert!(entries() == Some(before + 50) || !is_paused());

    let held = [code.task.token.clone(), task.token.clone()];
    assert!(code.node.heartbeat(&code.session.worker_session_id, Some(&held)).await.unwrap().cancel.is_empty());
    cluster.stop(leader).await;
    let task = code.update([completed(&task, "1"), add("main.last@1", INLINE)]).await.tasks.remove(0);
    assert!(code.update([completed(&task, "1"), entry("return", "main", "1")]).await.ended);
    assert_eq!(end(&code.node, "e").await, "COMPLETED");
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn worker_that_is_lost_after_each_commit_repeats_no_finished_step() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    let mut runs = BTreeMap::<String, Vec<String>>::new();
    let mut code = Activation::start(node, "e").await;
    let mut entries = vec![add("main.s@0", INLINE)];
    for number in 1..=12 {
        let lost = code.update(entries).await.tasks.remove(0);
        node.unregister(&code.session.worker_session_id).await.unwrap();
        let mut stale = std::mem::replace(&mut code, Activation::take(node).await);
        let refused = stale.update([add("main.stale@1", INLINE)]).await;
        assert!(refused.ended && refused.applied == 0);
        assert_eq!(code.journal().await.iter().filter(|step| step.seq > 0).count(), number - 1);
        let again = code.wait(Vec::new()).await.tasks.remove(0);
        entries = vec![completed(&again, "1"), add(&format!("main.s@{number}"), INLINE)];
        [lost, again].into_iter().for_each(|task| runs.entry(task.step_id).or_default().push(task.idempotency_key));
    }
    assert!(runs.values().all(|keys| keys.len() == 2 && keys[0] == keys[1]), "{runs:?}");
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn signal_resume_and_cancel_end_a_waiting_update() {
    let cluster = Cluster::start(3, settings(1)).await;
    let node = cluster.node(number_of(&cluster, 0));
    let mut code = Activation::start(node, "e").await;
    code.update([add("main.a@1", AWAIT)]).await;
    assert_eq!(node.show("e", None).await.unwrap().units["main.a@1"].status, "WAITING");
    let (news, ()) = tokio::join!(code.wait(Vec::new()), later(signal(node, "e")));
    assert_eq!(news.steps[0].payload(), b"7");

    node.pause("e").await.unwrap();
    assert_eq!(code.update([add("main.b@1", INLINE)]).await.applied, 0);
    assert_eq!(tokio::join!(code.wait(vec![add("main.b@1", INLINE)]), later(node.resume("e"))).0.tasks.len(), 1);
    assert!(tokio::join!(code.wait(Vec::new()), later(node.cancel("e", "enough", false))).0.ended);
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resume_after_the_timeout_dispatches_no_inline_step() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    // The sleeps are a backlog, which makes the timeout late.
    let naps = "function: f}, {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}]\ntimeout: 3s";
    deploy(node, &WORKFLOW.replace("function: f}]", naps)).await;
    begin(node, start("w", "e", "{}")).await;
    let mut code = Activation::take(node).await;
    node.pause("e").await.unwrap();
    sleep(Duration::from_secs(4)).await;
    let (news, _) = tokio::join!(code.wait(vec![add("main.ship@1", INLINE)]), later(node.resume("e")));
    assert!(news.tasks.is_empty(), "{news:?}");
    assert_eq!(end(node, "e").await, "TIMED_OUT");
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn limit_holds_inline_steps_but_no_activation() {
    let cluster = Cluster::start(1, settings(2)).await;
    let node = cluster.node(1);
    let settings = Some(LimitSettings { task: Some("f*".into()), concurrency: Some(1), ..Default::default() });
    node.set_limit(&SetLimitRequest { name: "one".into(), settings, ..Default::default() }).await.unwrap();
    let mut first = Activation::start(node, "a").await;
    let mut second = Activation::start(node, "b").await;
    assert!(first.update([add("main.s@1", INLINE)]).await.tasks.is_empty());
    let task = first.wait(Vec::new()).await.tasks.remove(0);

    // A function without a worker must not keep its place in the queue.
    let mut lost = Activation::start(node, "c").await;
    lost.update([add("main.s@1", INLINE)]).await;
    node.unregister(&lost.session.worker_session_id).await.unwrap();
    later(second.update([add("main.s@1", INLINE)])).await;
    assert!(later(second.update([])).await.tasks.is_empty());
    assert_eq!(tokio::join!(second.wait(Vec::new()), later(first.update([completed(&task, "1")]))).0.tasks.len(), 1);
    drop((first, second, lost));
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn refused_output_discards_the_steps_that_were_built_on_it() {
    let cluster = Cluster::start(1, settings(1)).await;
    let mut code = Activation::start(cluster.node(1), "e").await;
    for (number, bytes) in [(1, 1 << 20), (2, 1 << 20), (3, 3 << 20)] {
        let task = code.update([add(&format!("main.s@{number}"), INLINE)]).await.tasks.remove(0);
        let output = completed(&task, &format!("{:?}", "x".repeat(bytes)));
        let next = (number == 3).then(|| add("main.next@1", INLINE));
        assert_eq!(code.update([output].into_iter().chain(next)).await.ended, number == 3);
    }
    code = Activation::take(cluster.node(1)).await;
    let journal = code.journal().await;
    assert_eq!(Vec::from_iter(journal.iter().map(|step| step.error_code())), ["", "", "PAYLOAD_TOO_LARGE"]);

    // After a restore, a worker may be ahead of the history.
    code.cursor += 100;
    assert!(code.update([add("main.next@1", INLINE)]).await.ended);
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resuming_a_repeat_reads_only_a_sample_of_its_finished_iterations() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    let mut costs = Vec::new();
    for (id, iterations) in [("short", 20), ("long", 1_000)] {
        let mut code = Activation::start(node, id).await;
        code.update([add("main.l@1", r#"{"kind":"repeat"}"#)]).await;
        for scope in (1..iterations).map(|number| format!("main.l@1#{number}")) {
            let step = add(&format!("{scope}.v@1"), r#"{"kind":"value"}"#);
            assert_eq!(code.update([step, entry("return", &scope, r#"{"done":false}"#)]).await.applied, 2);
        }
        code.update([add(&format!("main.l@1#{iterations}.a@1"), AWAIT), entry("park", "", "0")]).await;
        eventually("eviction", async || (node.awake_executions() == 0).then_some(())).await;
        let resume = async {
            signal(node, id).await;
            code = Activation::take(node).await;
            assert_eq!(code.journal().await.len(), 5);
        };
        costs.push(count(resume).await);
        code.update([entry("return", "main", "1")]).await;
    }
    assert!(costs[1].allocations <= costs[0].allocations * 3 / 2 || !is_paused(), "{costs:?}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn forced_cancel_withdraws_the_keyed_waits_of_a_function() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    let until_waits_are = async |count: usize| {
        let request = ListKeyedSignalsRequest { workflow: "w".into(), key: Some("k".into()), limit: None };
        let has_count = async || (node.keyed_signals(&request).await.unwrap().waits.len() == count).then_some(());
        eventually(&format!("{count} keyed waits"), has_count).await;
    };
    deploy(node, &WORKFLOW.replace("signals: [go]", "keyed_signals: [go]")).await;
    begin(node, start("w", "e", "{}")).await;
    let mut code = Activation::take(node).await;
    code.update([add("main.a@1", r#"{"kind":"await","target":"go","key":"k"}"#)]).await;
    until_waits_are(1).await;
    node.cancel("e", "", true).await.unwrap();
    until_waits_are(0).await;
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn overdue_deadline_loses_to_exactly_the_keyed_signals_that_were_sent_in_time() {
    let cluster = Cluster::start(1, settings(4)).await;
    let node = cluster.node(1);
    deploy(node, &WORKFLOW.replace("signals: [go]", "keyed_signals: [go]")).await;
    begin(node, start("w", "e", "{}")).await;
    for bid in 1..=3 {
        let (workflow, signal, key, payload) = ("w".into(), "go".into(), "k".into(), bid.to_string().into());
        let request = SignalByKeyRequest { workflow, signal, key, payload, ..Default::default() };
        later(node.signal_by_key(&request)).await.unwrap();
    }
    let request = ListKeyedSignalsRequest { workflow: "w".into(), key: Some("k".into()), limit: None };
    let deadline_ms = node.keyed_signals(&request).await.unwrap().signals[1].received_at_ms;
    let mut code = later(Activation::take(node)).await;
    let mut results = Vec::new();
    for (round, key) in (1..).zip(["k", "k", "k", "unused"]) {
        let race = format!("main.r@{round}");
        let branch =
            |name, spec: String| FunctionEntry { spec: Some(spec.into()), ..add(&format!("{race}.{name}"), "") };
        let end = branch("end@1", format!(r#"{{"kind":"sleep_until","ms":{deadline_ms}}}"#));
        let bid = branch("bid@1", format!(r#"{{"kind":"await","target":"go","key":"{key}"}}"#));
        let mut steps = code.wait(vec![add(&race, r#"{"kind":"race"}"#), end, bid]).await.steps;
        while !steps.iter().any(|it| it.step == race) {
            steps = code.wait(Vec::new()).await.steps;
        }
        let result = steps.iter().find(|it| it.step == race).unwrap().payload();
        results.push(serde_json::from_slice::<serde_json::Value>(result).unwrap()["value"].to_string());
    }
    assert_eq!(results, ["1", "2", "null", "null"]);
    let is_kept = async || (node.keyed_signals(&request).await.unwrap().signals[0].state == "kept").then_some(());
    eventually("the return of the late signal", is_kept).await;
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn redrive_subscribes_many_keyed_waits_again() {
    const WAITS: usize = 1_500;
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    let key = |number: usize| format!("{number:0>200}");
    let until_waits_are = async |count: usize| {
        for number in (0..WAITS).step_by(30) {
            let request = ListKeyedSignalsRequest { workflow: "w".into(), key: Some(key(number)), limit: None };
            let has_count = async || (node.keyed_signals(&request).await.unwrap().waits.len() == count).then_some(());
            eventually(&format!("{count} waits for key {number}"), has_count).await;
        }
    };
    deploy(node, &WORKFLOW.replace("signals: [go]", "keyed_signals: [go]")).await;
    begin(node, start("w", "e", "{}")).await;
    let mut code = Activation::take(node).await;
    let mut entries = Vec::from_iter((0..WAITS).map(|number| {
        let spec = format!(r#"{{"kind":"await","target":"go","key":"{}"}}"#, key(number));
        FunctionEntry { spec: Some(spec.into()), ..add(&format!("main.a@{number}"), "") }
    }));
    while !entries.is_empty() {
        let applied = code.update(entries.iter().take(1_000).cloned()).await.applied;
        entries.drain(..applied as usize);
    }
    until_waits_are(1).await;
    code.update([FunctionEntry { error_code: "BUG".into(), ..entry("fail", "main", "1") }]).await;
    assert_eq!(end(node, "e").await, "FAILED");
    until_waits_are(0).await;
    node.redrive(Redrive { execution_id: "e".into(), steps: None, action: None, output: None }).await.unwrap();
    until_waits_are(1).await;
    drop(code);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn unseen_signal_survives_a_failover_and_reaches_the_next_run() {
    let mut cluster = Cluster::start(3, settings(1)).await;
    let leader = number_of(&cluster, 1);
    let follower = number_of(&cluster, 0);
    let node = &cluster.node(follower).clone();
    let unseen = |entry| FunctionEntry { seen: Some(0), ..entry };
    let mut code = Activation::start(node, "e").await;
    code.update([unseen(add("main.a@1", AWAIT))]).await;
    signal(node, "e").await;
    cluster.stop(leader).await;
    assert!(code.journal().await[0].is_revocable());
    let next_run = FunctionEntry { payload: Some("{}".into()), ..add("main.n@1", r#"{"kind":"continue_as_new"}"#) };
    assert!(code.update([unseen(next_run)]).await.ended);

    let mut next = Activation::take(node).await;
    assert_eq!(next.task.run, 2);
    assert_eq!(next.update([add("main.a@1", AWAIT)]).await.steps[0].payload(), b"7");
    drop((code, next));
    cluster.end().await;
}

fn steps_of(response: &UpdateFunctionResponse) -> Vec<&str> {
    response.steps.iter().map(|step| step.step.as_str()).collect()
}

#[tokio::test(start_paused = true)]
async fn held_results_are_released_one_at_a_time_when_the_code_is_blocked() {
    let cluster = Cluster::start(3, settings(1)).await;
    let node = cluster.node(number_of(&cluster, 0));
    let mut code = Activation::start(node, "e").await;
    for _ in 0..3 {
        signal(node, "e").await;
    }
    let entries = vec![add("main.now@1", r#"{"kind":"value"}"#)];
    let first = code.send(UpdateFunctionRequest { entries, has_more_entries: true, ..Default::default() }).await;
    assert_eq!((first.applied, first.steps.len()), (1, 0));
    assert_eq!(steps_of(&code.update([add("main.a@1", AWAIT)]).await), ["main.a@1"]);
    assert_eq!(steps_of(&code.wait(Vec::new()).await), ["main.now@1"]);

    // The poll is open before the result is held.
    code.update([add("main.nap@1", r#"{"kind":"sleep","ms":1000}"#)]).await;
    assert_eq!(steps_of(&code.wait(Vec::new()).await), ["main.nap@1"]);

    // The code has continued with the output, so the older signal must follow it.
    let task = code.update([add("main.s@1", INLINE)]).await.tasks.remove(0);
    let chained = code.update([completed(&task, "1"), add("main.a@2", AWAIT)]).await;
    assert_eq!(steps_of(&chained), ["main.s@1", "main.a@2"]);
    drop(code);
    cluster.end().await;
}
