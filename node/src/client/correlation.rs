//! Response bodies of keyed signals. `orbit.proto` documents their fields.

use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub(crate) struct SignalReceipt {
    pub(crate) duplicate: bool,
    pub(crate) state: String,
    pub(crate) execution_id: Option<String>,
    pub(crate) expires_at_ms: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct KeyedSignals {
    pub(crate) signals: Vec<KeyedSignal>,
    pub(crate) waits: Vec<KeyedWait>,
    pub(crate) truncated: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct KeyedSignal {
    pub(crate) signal: String,
    pub(crate) key: String,
    pub(crate) state: String,
    pub(crate) received_at_ms: u64,
    pub(crate) expires_at_ms: u64,
    pub(crate) execution_id: Option<String>,
    pub(crate) error: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct KeyedWait {
    pub(crate) execution_id: String,
    pub(crate) unit: String,
    pub(crate) signals: Vec<String>,
    pub(crate) since_ms: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct DeletedSignals {
    pub(crate) deleted: usize,
    pub(crate) delivering_to: Option<String>,
}
