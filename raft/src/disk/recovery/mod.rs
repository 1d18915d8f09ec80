//! Opens a RocksDB database after a crash.
//!
//! A power cut can leave the unsynced end of a WAL or manifest truncated or filled with zeros. That data was never
//! acknowledged and is dropped. All other corruption is refused. No recovery mode of RocksDB distinguishes these two
//! cases, so two checks choose the mode:
//!
//! - [`records`]: the damage must look like an incomplete write;
//! - [`marker`]: the surviving writes must include everything up to the last recorded sync.

mod marker;
mod records;

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

pub(super) use marker::SyncMarker;
use records::Damage;
use rocksdb::{DB, DBRecoveryMode, Options};

use super::Error;
use super::rocks::open_error;

/// The end of a file, from its first incomplete record on.
struct TornTail {
    file: PathBuf,
    offset: u64,
    bytes: Vec<u8>,
}

impl TornTail {
    fn new(file: PathBuf, content: &[u8], offset: usize) -> Self {
        TornTail { file, offset: offset as u64, bytes: content[offset..].to_vec() }
    }

    fn truncate(&self) -> io::Result<()> {
        OpenOptions::new().write(true).open(&self.file)?.set_len(self.offset)
    }

    fn restore(&self) -> io::Result<()> {
        OpenOptions::new().write(true).open(&self.file)?.write_all_at(&self.bytes, self.offset)
    }
}

/// Opens the database in `path`. It must contain all writes up to the sequence number `synced`.
pub(super) fn open(path: &Path, mut options: Options, synced: Option<u64>) -> Result<DB, Error> {
    let failed = |error| Error::failed("opening the store", error);
    let wals = torn_wals(path).map_err(failed)?;
    options.set_wal_recovery_mode(match wals.is_empty() {
        true => DBRecoveryMode::TolerateCorruptedTailRecords,
        // This mode stops replaying at the torn record, so that records in later files cannot follow a gap.
        false => DBRecoveryMode::PointInTime,
    });
    // Truncate a torn manifest before opening. RocksDB's recovery mode does not apply to the manifest, but RocksDB does
    // accept a truncated manifest.
    let manifest = torn_manifest(path);
    manifest.iter().try_for_each(TornTail::truncate).map_err(failed)?;
    if path.join("CURRENT").exists()
        && let Err(error) = verify(path, &options, synced.unwrap_or(0))
    {
        manifest.iter().try_for_each(TornTail::restore).map_err(failed)?;
        return Err(error);
    }
    let db = DB::open(&options, path).map_err(|error| open_error(path, &error))?;
    for TornTail { file, offset, bytes } in wals.iter().chain(&manifest) {
        tracing::warn!(file = %file.display(), offset, bytes = bytes.len(), "dropped an incomplete, unsynced write");
    }
    Ok(db)
}

/// Tries the recovery read-only: a normal open would delete the damaged files.
fn verify(path: &Path, options: &Options, synced: u64) -> Result<(), Error> {
    let db = DB::open_for_read_only(options, path, false).map_err(|error| open_error(path, &error))?;
    // Check that the last rows are readable. They hold the node's identity, which is read right after opening.
    let mut rows = db.raw_iterator();
    rows.seek_to_last();
    rows.status().map_err(|error| open_error(path, &error))?;
    match db.latest_sequence_number() {
        found if found < synced => Err(Error::damaged(format!("{synced} writes were synced, {found} are readable"))),
        _ => Ok(()),
    }
}

/// Finds the torn tails of the WAL files. Returns an empty list if any file has another kind of damage, which is left
/// for RocksDB to report.
fn torn_wals(path: &Path) -> io::Result<Vec<TornTail>> {
    let mut torn = Vec::new();
    if !path.is_dir() {
        return Ok(torn);
    }
    for entry in fs::read_dir(path)? {
        let file = entry?.path();
        if file.extension().is_none_or(|extension| extension != "log") {
            continue;
        }
        let content = fs::read(&file)?;
        match records::first_damage(&content) {
            Some((_, Damage::Corrupt)) => return Ok(Vec::new()),
            Some((offset, _)) => torn.push(TornTail::new(file, &content, offset)),
            None => {}
        }
    }
    Ok(torn)
}

/// The torn tail of the current manifest. A flush writes two records before it syncs, so an intact record can follow
/// the torn one. Unreadable files are left for RocksDB to report.
fn torn_manifest(path: &Path) -> Option<TornTail> {
    let file = path.join(fs::read_to_string(path.join("CURRENT")).ok()?.trim_end());
    let content = fs::read(&file).ok()?;
    let (offset, damage) = records::first_damage(&content)?;
    matches!(damage, Damage::ZeroTail | Damage::ZeroSector).then(|| TornTail::new(file, &content, offset))
}
