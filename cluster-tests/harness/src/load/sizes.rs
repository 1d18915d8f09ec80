//! Callers whose executions reach every size limit, once these are scaled down. Each execution must end.

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;
use random_documents::Tape;
pub use random_documents::sizes::DOCUMENT;
use random_documents::sizes::input;

use super::random::ID;
use super::{RetryingClient, Shared, caller};

/// The number of callers whose first executions together reach every limit.
pub const CALLERS: usize = 7;

/// Runs one execution after another until the run ends.
pub async fn run(shared: Arc<Shared>, caller_number: usize, mut rng: SmallRng) {
    let mut client = RetryingClient::of(&shared, caller_number);
    for number in (caller_number..).step_by(CALLERS).take_while(|_| !shared.closing()) {
        let (id, mut tape) = (format!("{ID}-sizes-{number}"), Tape::new(rng.random::<[u32; 8]>().into()));
        caller::start(&shared, &mut client, &id, "case-sizes", &input(number, &mut tape)).await;
        caller::follow(&shared, &mut client, &id).await;
    }
}
