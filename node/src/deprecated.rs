//! Former names of released public items. Their original modules re-export them.

use crate::server::{self, Server};

impl Server {
    #[deprecated(since = "0.5.0", note = "renamed to `drain_requested`")]
    #[doc(hidden)]
    pub async fn told_to_drain(&self) {
        self.drain_requested().await;
    }

    #[deprecated(since = "0.5.0", note = "renamed to `fatal_error`")]
    #[doc(hidden)]
    pub async fn outgrown(&self) -> server::Error {
        self.fatal_error().await
    }
}
