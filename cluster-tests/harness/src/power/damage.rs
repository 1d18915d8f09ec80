//! Damage to the unsynced tails of files.
//!
//! The unsynced tail of a file is the data that the mounted file system had at the power cut, but that the clone of its
//! block device lacks. A damaged copy of each tail is appended to the clone's file, so synced data stays intact.
//!
//! ext4 can commit a file's new length before its data, so a file of the clone may end in zeros that were never
//! written. These zeros count as part of the tail. Appending the tail after them would leave a gap within one sector,
//! which cannot happen on a real disk.
//!
//! A file of at most one sector that was overwritten in place gets either its old or its new content. Unsynced
//! overwrites in larger files are always lost.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;

use crate::Error;

const SECTOR_BYTES: usize = 512;
const PAGE_BYTES: usize = 4096;

/// The effect of a power cut on the unsynced tail of one file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// The whole tail is lost, so the file has only the data that reached the block device.
    Lose,
    /// The whole tail survives.
    Keep,
    /// The tail ends at a random byte.
    Truncate,
    /// The file keeps its full length, but ends in zeros. The zeros begin at the start of the tail or at a random
    /// sector.
    Zero,
    /// The file has its full length, and random sectors or pages of the tail are zeros.
    Tear,
}

/// A file that had unsynced data at its end when the power was cut.
#[derive(Debug, Clone)]
pub struct DamagedFile {
    /// Its path on the node's disk.
    pub path: PathBuf,
    /// The length of its data on the block device.
    pub durable_bytes: u64,
    /// The length of the tail before the damage.
    pub unsynced_bytes: u64,
    /// The damage done to the tail.
    pub damage: Damage,
}

impl Damage {
    /// Every kind of damage.
    pub const ALL: &[Self] = &[Self::Lose, Self::Keep, Self::Truncate, Self::Zero, Self::Tear];

    /// Damages a non-empty tail that starts at `offset` in its file.
    fn apply(self, tail: &mut Vec<u8>, offset: u64, random: &mut SmallRng) {
        match self {
            Self::Lose => tail.clear(),
            Self::Keep => {}
            Self::Truncate => tail.truncate(random.random_range(0..tail.len())),
            Self::Zero => {
                let mut sectors = blocks(tail, offset, SECTOR_BYTES);
                let first = if random.random() { 0 } else { random.random_range(0..sectors.len()) };
                sectors[first..].iter_mut().for_each(|sector| sector.fill(0));
            }
            Self::Tear => {
                let mut blocks = blocks(tail, offset, if random.random() { SECTOR_BYTES } else { PAGE_BYTES });
                let count = if random.random() { 1 } else { random.random_range(1..=blocks.len()) };
                for _ in 0..count {
                    let index = random.random_range(0..blocks.len());
                    blocks[index].fill(0);
                }
            }
        }
    }
}

/// Splits a tail at the file offsets that are multiples of `size`.
fn blocks(tail: &mut [u8], offset: u64, size: usize) -> Vec<&mut [u8]> {
    let first_bytes = (size - (offset % size as u64) as usize).min(tail.len());
    let (first, rest) = tail.split_at_mut(first_bytes);
    std::iter::once(first).chain(rest.chunks_mut(size)).collect()
}

/// Appends a damaged copy of each unsynced tail under `written` to the same file under `durable`.
pub(super) fn apply(
    written: &Path,
    durable: &Path,
    damages: &[Damage],
    random: &mut SmallRng,
) -> Result<Vec<DamagedFile>, Error> {
    let entries = std::fs::read_dir(durable).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let mut entries = entries.map_err(Error::file("reading", durable))?;
    entries.sort_by_key(std::fs::DirEntry::file_name);
    let mut files = Vec::new();
    for entry in entries {
        let (source, path) = (written.join(entry.file_name()), entry.path());
        let after = entry.metadata().map_err(Error::file("reading", &path))?;
        // Skip the entry if its name is missing under `written` or refers to a different file there. This happens after
        // a removal or rename that was not yet durable.
        let Some(before) = source.symlink_metadata().ok().filter(|before| before.ino() == after.ino()) else {
            continue;
        };
        if after.is_dir() {
            files.extend(apply(&source, &path, damages, random)?);
        } else if after.is_file() && before.len() > after.len() {
            let damage = damages.choose(random).copied().unwrap_or(Damage::Lose);
            files.push(append_tail(&source, &path, damage, random).map_err(Error::file("damaging", &path))?);
        } else if after.is_file() && before.len() == after.len() && after.len() <= SECTOR_BYTES as u64 {
            let survives = damages.choose(random).is_some_and(|damage| *damage != Damage::Lose) && random.random();
            if survives {
                std::fs::copy(&source, &path).map_err(Error::file("overwriting", &path))?;
            }
        }
    }
    Ok(files)
}

fn append_tail(source: &Path, path: &Path, damage: Damage, random: &mut SmallRng) -> io::Result<DamagedFile> {
    let mut written = std::fs::read(source)?;
    let start = tail_start(&written, &std::fs::read(path)?);
    let mut tail = written.split_off(start);
    let (durable_bytes, unsynced_bytes) = (start as u64, tail.len() as u64);
    damage.apply(&mut tail, durable_bytes, random);
    if damage != Damage::Lose {
        let file = File::options().write(true).open(path)?;
        file.set_len(durable_bytes)?;
        file.write_all_at(&tail, durable_bytes)?;
    }
    Ok(DamagedFile { path: path.to_owned(), durable_bytes, unsynced_bytes, damage })
}

/// Returns the offset at which the unsynced tail of `written` starts. `durable` is the shorter copy on the block
/// device. If `durable` ends in zeros where `written` has data, the tail starts at the first such byte.
fn tail_start(written: &[u8], durable: &[u8]) -> usize {
    let zeros_start = durable.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    (zeros_start..durable.len()).find(|at| written[*at] != 0).unwrap_or(durable.len())
}
