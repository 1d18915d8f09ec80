//! An ordered key-value store that distinguishes *written* from *synced*.
//!
//! All durable data goes through [`Disk`]. The log and the state are two disks with the same operations:
//!
//! ```text
//!   write(batch)   atomic and immediately visible to readers; survives a process crash, but not a power cut
//!   sync()         puts all earlier writes on stable storage; only then may they be acknowledged
//! ```
//!
//! [`RocksDisk`] stores rows in RocksDB. [`MemoryDisk`] keeps them in memory, where a simulated power cut loses exactly
//! the unsynced writes. Fatal errors go to a [`FatalHook`].
//!
//! An *image* is the body of a Raft snapshot: all rows of a key range, serialized.

mod available_memory;
mod batch;
pub(crate) mod blocking;
mod error;
mod fatal;
mod memory;
mod recovery;
mod rocks;
mod rocks_blobs;
mod rocks_compaction;
mod rocks_erasure;
mod rocks_held;
mod rocks_image;
pub(crate) mod rocks_options;
mod rocks_prefix;
mod rocks_read;
#[cfg(test)]
mod rocks_read_test;
#[cfg(test)]
mod rocks_test;
mod rocks_unfinished;

use std::future::Future;
use std::ops::ControlFlow;

use bytes::Bytes;
use futures::future::BoxFuture;

pub use batch::{Batch, KeyRange, Op};
pub use error::Error;
pub use fatal::{EXIT_STORAGE, FatalHook, end_process};
pub use memory::{MemoryDisk, MemoryFrozen, MemoryHeld};
pub(crate) use rocks::IfMissing;
pub use rocks::{RocksDisk, RocksRole};
pub use rocks_held::RocksHeld;
pub use rocks_image::{RocksFrozen, SstFile, SstWriter};
pub(crate) use rocks_options::{DEFAULT_STATE_CACHE_BYTES, StorageOptions};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::set_state_cache_bytes;

/// The callback of a scan, called for each row until it returns `Break`.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// A point-in-time view of rows, ordered by key.
pub trait View {
    /// The value of a row.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error>;

    /// Visits the rows of a range in ascending order. Rows outside the range are not read.
    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error>;
}

/// A store of rows. A clone is another handle to the same store.
pub trait Disk: View + Clone + Send + Sync + 'static {
    /// Writes a batch atomically, after all earlier batches.
    fn write(&self, batch: Batch) -> Result<(), Error>;

    /// Puts all earlier writes on stable storage. After a failure the store cannot be trusted: the caller must call its
    /// [`FatalHook`] and acknowledge nothing.
    fn sync(&self) -> impl Future<Output = Result<(), Error>> + Send;

    /// Approximate size of the rows in a range. The default implementation scans them.
    fn size_bytes(&self, range: &KeyRange) -> Result<u64, Error> {
        let mut size_bytes = 0;
        self.scan(range, &mut |key, value| {
            size_bytes += (key.len() + value.len()) as u64;
            ControlFlow::Continue(())
        })?;
        Ok(size_bytes)
    }

    /// Starts reclaiming the space of deleted rows. A node calls this periodically, on a thread that may block.
    #[doc(hidden)]
    fn reclaim_space(&self) {}

    /// Reclaims the space of a range whose rows have all been deleted. Call this on a thread that may block.
    ///
    /// Returns early once all other handles are dropped. This handle must then be dropped too.
    #[doc(hidden)]
    fn reclaim_range(&self, _range: &KeyRange) {}

    /// Rewrites the files, so that none holds a row that was deleted or overwritten before this call. Call this on a
    /// thread that may block. It stops early once the sender of `stop` is dropped. A failure leaves the store usable.
    #[doc(hidden)]
    fn erase_deleted(&self, _available_bytes: u64, _stop: &std::sync::mpsc::Receiver<()>) -> Result<(), String> {
        Ok(())
    }

    /// The last row of a range.
    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error>;

    /// Resolves once the last handle is dropped and the files are closed, or immediately for a disk without files. The
    /// future does not keep the store open. While files are open, exit the process only with [`end_process`].
    fn closed(&self) -> BoxFuture<'static, ()>;
}

/// A disk that can export and import a key range as one image.
pub trait StateDisk: Disk {
    /// A point-in-time view of all rows.
    type Held: HeldRows;
    /// A point-in-time view of a range, from which an image can be built.
    type Frozen: FrozenRows<Body = Self::Body>;
    /// A complete image.
    type Body: ImageBody;
    /// An image that is being received.
    type Incoming: ImageWriter<Body = Self::Body>;

    /// The image format. A node rejects images in any other format.
    const IMAGE_FORMAT: u32;

    /// Calls `reader` with a point-in-time view.
    fn read<R>(&self, reader: impl FnOnce(&dyn View) -> R) -> R;

    /// Writes a batch that can be rebuilt from the Raft log. Until the next sync, a crash of the process may lose the
    /// batch, in which case all later replayable batches are lost too.
    fn write_replayable(&self, batch: Batch) -> Result<(), Error> {
        self.write(batch)
    }

    /// Like [`Disk::sync`], without blocking the caller's thread.
    fn make_durable(&self) -> impl Future<Output = Result<(), Error>> + Send;

    /// The newest value of a key that would survive a crash, if the disk can tell.
    #[doc(hidden)]
    fn get_durable(&self, _key: &[u8]) -> Result<Option<Bytes>, Error> {
        Ok(None)
    }

    /// Captures a point-in-time view of all rows, without blocking writers.
    fn hold(&self) -> impl Future<Output = Result<Self::Held, Error>> + Send;

    /// Captures a point-in-time view of a range, without blocking writers. Also returns the value of the key `head` in
    /// that view.
    fn freeze(
        &self,
        range: KeyRange,
        head: Vec<u8>,
    ) -> impl Future<Output = Result<(Option<Bytes>, Self::Frozen), Error>> + Send;

    /// The free space for images, if it is known.
    #[doc(hidden)]
    fn available_bytes(&self) -> impl Future<Output = Option<u64>> + Send {
        async { None }
    }

    /// Starts receiving an image.
    fn receive(&self) -> impl Future<Output = Result<Self::Incoming, Error>> + Send;

    /// Atomically replaces all rows of the range with an image. The result is durable when this returns.
    fn install(&self, range: KeyRange, body: Self::Body) -> impl Future<Output = Result<(), Error>> + Send;
}

/// A point-in-time view of all rows, released on drop.
pub trait HeldRows: Send + Sync + 'static {
    /// Runs a job on the view. Jobs run one at a time and off the runtime's threads, so they may be slow.
    fn read<R: Send + 'static>(
        &self,
        job: impl FnOnce(&dyn View) -> R + Send + 'static,
    ) -> impl Future<Output = Result<R, Error>> + Send;
}

/// A point-in-time view of a range, released on drop.
pub trait FrozenRows: Send + Sync + 'static {
    /// The image type.
    type Body: ImageBody;

    /// Builds the image, with the row `replace.0` set to `replace.1`.
    fn build(self, replace: (Vec<u8>, Bytes)) -> impl Future<Output = Result<Self::Body, Error>> + Send;
}

/// A finished image.
pub trait ImageBody: Send + Sync + 'static {
    /// The length of the image in bytes.
    fn len_bytes(&self) -> u64;

    /// The XXH3-128 hash of the image.
    fn xxh3(&self) -> u128;

    /// Reads at most `max_bytes` from `offset`, without blocking a runtime thread. Empty at the end of the image.
    fn read_at(&self, offset: u64, max_bytes: usize) -> impl Future<Output = Result<Bytes, Error>> + Send;
}

/// Receives an image in chunks, without blocking a runtime thread. Dropping it discards the chunks.
pub trait ImageWriter: Sized + Send + 'static {
    /// The image type.
    type Body: ImageBody;

    /// Appends the next chunk.
    fn append(self, piece: Bytes) -> impl Future<Output = Result<Self, Error>> + Send;

    /// Completes the image.
    fn finish(self) -> impl Future<Output = Result<Self::Body, Error>> + Send;
}
