//! State hashes, for comparing replicas.

use std::fmt;
use std::ops::ControlFlow;

use xxhash_rust::xxh3::Xxh3;

use super::read::{AppliedState, Reader};
use super::{Error, key};

/// A hash of all rows of a group. Replicas at the same applied index have the same hash, regardless of their version
/// and of whether they applied entries or installed a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateHash {
    /// The applied position at which the hash was computed.
    pub applied: Option<AppliedState>,
    /// XXH3-128 over (length of key, key, length of value, value) of each row in order, lengths as 4 bytes big-endian.
    pub hash: u128,
}

impl fmt::Display for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.applied {
            Some(applied) => write!(f, "{:032x} at {}", self.hash, applied.log_id),
            None => write!(f, "{:032x} before the first entry", self.hash),
        }
    }
}

/// An incremental hash. Rows are added in chunks, so that a long computation can yield to other work.
#[derive(Default)]
pub struct Hashing {
    hash: Xxh3,
    rows: u64,
    /// The full key at which the next chunk starts. `None` before the first chunk and after the last.
    from: Option<Vec<u8>>,
}

impl fmt::Debug for Hashing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hashing").field("rows", &self.rows).finish_non_exhaustive()
    }
}

impl Hashing {
    /// Adds about `bytes_max` bytes of rows. Returns true if more remain. All chunks must be read from the same
    /// point-in-time view.
    pub fn add(&mut self, reader: &Reader<'_>, bytes_max: usize) -> Result<bool, Error> {
        let installed = key::installed(reader.group());
        let mut range = key::group(reader.group());
        range.from = self.from.take().unwrap_or(range.from);
        let mut bytes = 0;
        reader.view().scan(&range, &mut |key, value| {
            if bytes >= bytes_max {
                self.from = Some(key.to_vec());
                return ControlFlow::Break(());
            }
            bytes += key.len() + value.len();
            // Skip the installed-snapshot row, which legitimately differs between replicas.
            if key != installed {
                self.rows += 1;
                for part in [key, value] {
                    self.hash.update(&(part.len() as u32).to_be_bytes());
                    self.hash.update(part);
                }
            }
            ControlFlow::Continue(())
        })?;
        Ok(self.from.is_some())
    }

    /// Number of rows added.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// The hash of the rows added so far.
    pub fn finish(&self, reader: &Reader<'_>) -> Result<StateHash, Error> {
        Ok(StateHash { applied: reader.applied()?, hash: self.hash.digest128() })
    }
}

impl Reader<'_> {
    /// Hashes all rows in one scan.
    pub fn hash(&self) -> Result<StateHash, Error> {
        let mut hashing = Hashing::default();
        hashing.add(self, usize::MAX)?;
        hashing.finish(self)
    }
}
