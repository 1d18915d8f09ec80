//! File handles: each connection takes one, and a store that runs out of them ends the process.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// How many listeners share what is left.
const LISTENERS: u64 = 4;
/// Kept back for the store, which holds up to 512 for each of its two databases, for its snapshots and for the peers.
const KEPT_BACK: u64 = 2_048;

/// Raises the limit of this process as far as it may by itself.
pub(crate) fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        tracing::warn!(%error, ?current, "failed to raise the open file limit");
    }
}

/// How many connections a listener may hold of the `wanted` ones, so that enough files are left for the store.
pub(super) fn connections(wanted: usize) -> usize {
    let Some(files) = getrlimit(Resource::Nofile).current else { return wanted };
    let most = connections_max(files);
    if most < wanted {
        tracing::warn!(
            files,
            most,
            wanted,
            "the open file limit caps each listener below limits.connections; raise it (ulimit -n, LimitNOFILE)"
        );
    }
    most.min(wanted)
}

fn connections_max(files: u64) -> usize {
    let left = files.saturating_sub(KEPT_BACK).max(files / 4);
    usize::try_from(left / LISTENERS).unwrap_or(usize::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_store_keeps_most_of_few_files() {
        assert_eq!([64, 1_024, 4_096, 1 << 20].map(connections_max), [4, 64, 512, 261_632]);
    }
}
