//! A workload of executions with inputs of 100 to 150 KB, which fill memtables quickly and span many blocks of a
//! write-ahead log.
//!
//! This workload keeps its own ledger and bypasses the operation recorder, because serializing each input repeatedly
//! would dominate the run time.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::ledger::{Ledger, Start};
use orbit_cluster_tests::{Event, History, check_generic};
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::support::{PATIENCE, Shared};

pub const DOCUMENT: &str = r#"
name: note
version: 1.0.0
input: {type: object, required: [text], properties: {text: {type: string}}}
steps: [{id: size, compute: "input.text.size()"}]
result: {size: "${steps.size.output}"}
"#;
const INPUT_BYTES: RangeInclusive<usize> = 100_000..=150_000;
const WRITERS: usize = 8;
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub struct LargeLoad {
    shared: Arc<Shared>,
    http: reqwest::Client,
    /// Incompressible text. Each input is a prefix of it.
    text: String,
    ledger: Mutex<Ledger>,
}

impl LargeLoad {
    pub fn new(shared: &Arc<Shared>, random: &mut SmallRng) -> Arc<Self> {
        let http = orbit_harness::http_builder().timeout(Duration::from_secs(30)).build().unwrap();
        let text = Alphanumeric.sample_string(random, *INPUT_BYTES.end());
        Arc::new(Self { shared: Arc::clone(shared), http, text, ledger: Mutex::default() })
    }

    /// Starts executions until the returned set is dropped.
    pub fn spawn(self: &Arc<Self>, cut: usize, random: &mut SmallRng) -> JoinSet<()> {
        (0..WRITERS).map(|writer| Arc::clone(self).write(cut, writer, SmallRng::from_rng(random))).collect()
    }

    async fn write(self: Arc<Self>, cut: usize, writer: usize, mut random: SmallRng) {
        let url = self.url(writer);
        for count in 0_u64.. {
            let (id, text) = (format!("large-{cut}-{writer}-{count}"), &self.text[..random.random_range(INPUT_BYTES)]);
            let body = format!(r#"{{"workflow":"note","execution_id":"{id}","input":{{"text":"{text}"}}}}"#);
            let response = self.http.post(&url).header("content-type", "application/json").body(body).send().await;
            match response.map(|response| response.status().as_u16()) {
                Ok(status @ (200 | 201)) => {
                    let (input, created) = (json!({"text": text}), u32::from(status == 201));
                    self.ledger.lock().unwrap().starts.insert(id, Start { workflow: "note".into(), input, created });
                    self.shared.acknowledged();
                }
                Ok(429 | 503) | Err(_) => sleep(RETRY_PAUSE).await,
                Ok(status) => return self.shared.surprise(format!("the start of {id} was answered with {status}")),
            }
        }
    }

    fn url(&self, node: usize) -> String {
        let nodes = self.shared.at.borrow();
        format!("http://{}/v1/executions", nodes[node % nodes.len()].http)
    }

    /// Asserts that every acknowledged execution has its input and completes. Returns their number.
    pub async fn verify(&self) -> usize {
        let mut ledger = std::mem::take(&mut *self.ledger.lock().unwrap());
        let mut histories = BTreeMap::new();
        for (node, id) in ledger.starts.keys().enumerate() {
            let history = timeout(PATIENCE, self.final_history(node, id)).await;
            if let Some(history) = history.unwrap_or_else(|_| panic!("{id} is unreadable or did not finish")) {
                histories.insert(id.clone(), history);
            }
        }
        ledger.ends = histories.keys().map(|id| (id.clone(), "WorkflowCompleted".to_owned())).collect();
        let faults = ledger.check(&histories).into_iter().chain(histories.values().flat_map(check_generic));
        // Truncate each violation, because it may quote a whole input.
        let faults: Vec<_> = faults.map(|fault| format!("{:.200}", fault.to_string())).collect();
        assert!(faults.is_empty(), "{} faults in {} large executions: {faults:#?}", faults.len(), ledger.starts.len());
        ledger.starts.len()
    }

    /// Waits for the end of an execution. Returns `None` if it does not exist.
    async fn final_history(&self, node: usize, id: &str) -> Option<History> {
        loop {
            if let Ok(response) = self.http.get(format!("{}/{id}/history", self.url(node))).send().await {
                if response.status() == 404 {
                    return None;
                }
                let body = response.bytes().await.unwrap_or_default();
                let page: Value = serde_json::from_slice(&body).unwrap_or_default();
                let events = page["events"].as_array().into_iter().flatten().cloned().map(Event).collect();
                let history = History { execution_id: id.to_owned(), run: 1, events };
                if history.end().is_some() {
                    return Some(history);
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}
