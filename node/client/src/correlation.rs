//! Response bodies of keyed signals. `orbit.proto` documents their fields.

use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub struct SignalReceipt {
    pub duplicate: bool,
    pub state: String,
    pub execution_id: Option<String>,
    pub expires_at_ms: u64,
}

#[derive(Debug, Deserialize)]
pub struct KeyedSignals {
    pub signals: Vec<KeyedSignal>,
    pub waits: Vec<KeyedWait>,
    pub truncated: bool,
}

#[derive(Debug, Deserialize)]
pub struct KeyedSignal {
    pub signal: String,
    pub key: String,
    pub state: String,
    pub received_at_ms: u64,
    pub expires_at_ms: u64,
    pub execution_id: Option<String>,
    pub error: Option<String>,
}

#[derive(Debug, Deserialize)]
pub struct KeyedWait {
    pub execution_id: String,
    pub unit: String,
    pub signals: Vec<String>,
    pub since_ms: u64,
}

#[derive(Debug, Deserialize)]
pub struct DeletedSignals {
    pub deleted: usize,
    pub delivering_to: Option<String>,
}
