//! Measures the disk of the data directory.

use std::path::Path;
use std::sync::Arc;

use orbit_actors::disk::{DiskProbe, DiskSpace};

/// A probe of the file system that contains a directory.
pub(super) fn probe(dir: &Path) -> DiskProbe {
    let dir = dir.to_owned();
    DiskProbe(Arc::new(move || {
        let found = rustix::fs::statvfs(&dir)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Ok(DiskSpace {
            used_bytes: bytes(found.f_blocks.saturating_sub(found.f_bfree)),
            // Exclude the blocks that are reserved for root.
            available_bytes: bytes(found.f_bavail),
        })
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_measures_a_directory_and_fails_for_a_missing_one() {
        let dir = tempfile::tempdir().unwrap();
        let space = probe(dir.path()).0().unwrap();
        assert!(space.used_bytes > 0 && (0.0..=1.0).contains(&space.used_ratio()), "{space:?}");
        assert!(probe(&dir.path().join("gone")).0().is_err());
    }
}
