//! Waits for the nodes' flushes and compactions. It uses only kernel counters, so it works with every node version.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Error;
use super::kernel::is_compacting;
use super::target::Target;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The store has settled after this many quiet samples in a row.
const QUIET_SAMPLES: u32 = 10;
/// Bytes per sample that count as quiet. An idle node still writes a few pages.
const QUIET_BYTES_MAX: u64 = 64 << 10;
const WAIT_MAX: Duration = Duration::from_secs(600);

struct Sample {
    written_bytes: u64,
    is_compacting: bool,
}

/// Waits until the nodes have stopped writing. Returns all bytes that they have written, if their processes are known.
pub(super) async fn settle(node: &Target) -> Result<Option<u64>, Error> {
    wait_until_quiet(|| {
        let is_compacting = node.pids.iter().copied().any(is_compacting);
        Some(Sample { written_bytes: node.written_bytes()?, is_compacting })
    })
    .await
}

async fn wait_until_quiet(mut sample: impl FnMut() -> Option<Sample>) -> Result<Option<u64>, Error> {
    let deadline = Instant::now() + WAIT_MAX;
    let (mut before, mut quiet) = (0, 0);
    while Instant::now() < deadline {
        let Some(Sample { written_bytes, is_compacting }) = sample() else { return Ok(None) };
        quiet = if is_compacting || written_bytes > before + QUIET_BYTES_MAX { 0 } else { quiet + 1 };
        if quiet == QUIET_SAMPLES {
            return Ok(Some(written_bytes));
        }
        before = written_bytes;
        sleep(POLL_INTERVAL).await;
    }
    Err(Error::TooSlow(format!("the nodes were still writing after {} s; stop other clients", WAIT_MAX.as_secs())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn settle_waits_for_a_compaction_that_has_not_written_yet() {
        let mut samples = (0_u64..).map(|at| Sample { written_bytes: at.clamp(30, 60) << 20, is_compacting: at < 30 });
        assert_eq!(wait_until_quiet(|| samples.next()).await.unwrap(), Some(60 << 20));
    }

    #[tokio::test(start_paused = true)]
    async fn settling_fails_if_the_writes_never_end() {
        let mut samples = (0_u64..).map(|at| Sample { written_bytes: at << 20, is_compacting: false });
        assert!(matches!(wait_until_quiet(|| samples.next()).await, Err(Error::TooSlow(_))));
    }
}
