//! The files of one backup. A backup's folder holds everything that the backup needs, so deleting one backup never
//! affects another.
//!
//! ```text
//!   CLUSTER/BACKUP/started                  written first; nodes read it to check that they share the target
//!                  images/GROUP/UPLOAD-N    rows
//!                  log/GROUP/FIRST-LAST     log records; segments may overlap
//!                  manifest                 written last; without it, the backup is incomplete
//!                  points/TIME              later restore points
//! ```

use std::ops::RangeInclusive;

use jiff::Timestamp;
use orbit_wire::engine::{BackupManifest, RestorePoint};
use prost::Message;

use super::store::{BackupFault, BackupStore, optional};
use crate::error::{Code, Error, Result};

/// The version of this layout and of the files' contents.
pub(super) const VERSION: u32 = 1;

/// A backup id, such as `20260131-120000-1a2b`. Ids sort by their start time, which is in UTC.
pub(super) fn backup_id(started_ms: u64, random: u16) -> String {
    let time = i64::try_from(started_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    format!("{}-{random:04x}", time.unwrap_or(Timestamp::MAX).strftime("%Y%m%d-%H%M%S"))
}

pub(super) fn is_backup_id(text: &str) -> bool {
    let lengths = text.split('-').map(|part| part.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some(part.len()));
    lengths.eq([8, 6, 4].map(Some))
}

/// A file of log records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) path: String,
    pub(super) first: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Folder<'a> {
    pub(super) store: &'a dyn BackupStore,
    pub(super) cluster: String,
    pub(super) id: String,
}

impl Folder<'_> {
    pub(super) fn path(&self, name: &str) -> String {
        format!("{}/{}/{name}", self.cluster, self.id)
    }

    pub(super) fn image_path(&self, group: u16, upload: u64, file: u64) -> String {
        self.path(&format!("images/{group}/{upload:016x}-{file}"))
    }

    pub(super) fn segment_path(&self, group: u16, indexes: RangeInclusive<u64>) -> String {
        self.path(&format!("log/{group}/{}-{}", indexes.start(), indexes.end()))
    }

    pub(super) async fn write(&self, name: &str, message: &impl Message) -> Result<()> {
        self.store.put(&self.path(name), message.encode_to_vec().into()).await
    }

    async fn read<M: Message + Default>(&self, name: &str) -> Result<M> {
        let path = self.path(name);
        let damaged = |error| BackupFault::Damaged.error(format!("{path} cannot be decoded: {error}"));
        M::decode(self.store.get(&path).await?).map_err(damaged)
    }

    /// The manifest, or `None` if the backup is incomplete.
    pub(super) async fn manifest(&self) -> Result<Option<BackupManifest>> {
        let manifest: Option<BackupManifest> = optional(self.read("manifest").await)?;
        match &manifest {
            Some(manifest) if manifest.layout_version > VERSION || manifest.format > crate::format::NEWEST => {
                let (id, version) = (&self.id, &manifest.version);
                Err(Error::new(Code::ClusterFormat, format!("backup {id} needs version {version} or a newer one")))
            }
            _ => Ok(manifest),
        }
    }

    /// The times of the restore points after the manifest's, in ascending order.
    pub(super) async fn point_times(&self) -> Result<Vec<u64>> {
        let names = self.store.list(&self.path("points")).await?;
        let mut times: Vec<u64> = names.iter().filter_map(|name| name.parse().ok()).collect();
        times.sort_unstable();
        Ok(times)
    }

    pub(super) async fn point(&self, time_ms: u64) -> Result<RestorePoint> {
        self.read(&format!("points/{time_ms}")).await
    }

    pub(super) async fn write_point(&self, point: &RestorePoint) -> Result<()> {
        self.write(&format!("points/{}", point.time_ms), point).await
    }

    /// Segments that cover these indexes of a group's log, in order.
    pub(super) async fn segments(&self, group: u16, indexes: RangeInclusive<u64>) -> Result<Vec<Segment>> {
        let folder = self.path(&format!("log/{group}"));
        let parse =
            |name: &String| name.split_once('-').and_then(|(first, last)| first.parse().ok().zip(last.parse().ok()));
        let stored = self.store.list(&folder).await?.iter().filter_map(parse).collect();
        let missing = |index| BackupFault::Missing.error(format!("{folder} has no file with log entry {index}"));
        let segment = |(first, last)| Segment { path: self.segment_path(group, first..=last), first };
        Ok(cover(stored, indexes).map_err(missing)?.into_iter().map(segment).collect())
    }
}

/// Chooses ranges that cover `indexes`, or returns the first index that none has.
fn cover(mut ranges: Vec<(u64, u64)>, indexes: RangeInclusive<u64>) -> Result<Vec<(u64, u64)>, u64> {
    ranges.sort_unstable();
    let (mut ranges, mut next, mut chosen) = (ranges.into_iter().peekable(), *indexes.start(), Vec::new());
    while next <= *indexes.end() {
        let candidates = std::iter::from_fn(|| ranges.next_if(|(first, _)| *first <= next));
        let longest = candidates.max_by_key(|(_, last)| *last).filter(|(_, last)| *last >= next).ok_or(next)?;
        chosen.push(longest);
        let Some(after) = longest.1.checked_add(1) else { break };
        next = after;
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn cover_finds_the_first_gap_or_covers_every_index(
            ranges in prop::collection::vec((0..20_u64, 0..20_u64), 0..12), first in 0..12_u64, last in 0..20_u64,
        ) {
            let has = |ranges: &[(u64, u64)], at: &u64| ranges.iter().any(|(a, b)| (a..=b).contains(&at));
            let gap = |ranges: &[(u64, u64)]| (first..=last).find(|at| !has(ranges, at));
            match cover(ranges.clone(), first..=last) {
                Ok(chosen) => prop_assert!(gap(&chosen).is_none() && chosen.is_sorted()),
                Err(index) => prop_assert_eq!(Some(index), gap(&ranges)),
            }
        }
    }

    #[test]
    fn backup_id_is_its_start_time_and_never_a_path() {
        assert_eq!(backup_id(1_769_860_800_123, 0x1a2b), "20260131-120000-1a2b");
        assert!(is_backup_id(&backup_id(0, 0)) && is_backup_id(&backup_id(u64::MAX, 7)));
        assert!(!["", "..", "20260131-120000", "20260131-120000-1a/b"].into_iter().any(is_backup_id));
    }
}
