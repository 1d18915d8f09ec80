//! Manages the process's limit on open files. Each connection uses a file descriptor, and the process exits if the
//! store cannot open a file. Connections are therefore limited, to leave enough descriptors for the store.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Files reserved for the two databases (up to 512 each), snapshots and peer connections.
const RESERVED: u64 = 2_048;
/// A warning is logged if the open file limit reduces the connections per listener below this number.
const CONNECTIONS_LOW: usize = 1_000;
/// The soft limit where the hard limit is unlimited, as on macOS. Some versions refuse more than this `OPEN_MAX`.
const FALLBACK_LIMIT: u64 = 10_240;

/// Raises the soft limit of this process to the hard limit.
pub(super) fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(FALLBACK_LIMIT);
    if current.is_some_and(|files| files < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })
    {
        tracing::warn!(%error, ?current, "failed to raise the open file limit");
    }
}

/// Lowers the connection limit of a listener, if necessary, to leave enough files for the store. The listeners
/// share the files that are not reserved.
pub(super) fn connections(wanted: usize, listeners: u64) -> usize {
    let Some(files) = getrlimit(Resource::Nofile).current else { return wanted };
    let connections = connections_max(files, listeners).min(wanted);
    let message = "the open file limit allows fewer connections per listener than limits.connections";
    if connections < wanted.min(CONNECTIONS_LOW) {
        tracing::warn!(files, connections, "{message}; raise it with `ulimit -n` or LimitNOFILE");
    } else if connections < wanted {
        tracing::info!(files, connections, "{message}");
    }
    connections
}

fn connections_max(files: u64, listeners: u64) -> usize {
    let left = files.saturating_sub(RESERVED).max(files / 4);
    usize::try_from(left / listeners).unwrap_or(usize::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_open_file_limit_reserves_most_files_for_the_store() {
        assert_eq!([64, 1_024, 4_096, 1 << 20].map(|files| connections_max(files, 4)), [4, 64, 512, 261_632]);
    }
}
