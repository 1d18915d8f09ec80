//! The rights of the caller.

use super::{Call, Client};

impl Client {
    /// True if the caller has `payloads = false`. Errors are ignored, because an older node lacks the route.
    pub async fn has_hidden_payloads(&self) -> bool {
        let caller = self.send(&Call::get(["v1", "caller"])).await;
        caller.and_then(|caller| caller.read::<serde_json::Value>()).is_ok_and(|caller| caller["payloads"] == false)
    }
}
