//! One disk type for RocksDB and memory, so that both share one environment.

use bytes::Bytes;
use futures::future::BoxFuture;
use orbit_raft::disk::{
    Batch, Disk, Error, FrozenRows, HeldRows, ImageBody, ImageWriter, KeyRange, StateDisk, View, Visit,
};

/// A disk, a view or an image of either backend. All nodes of a test have the same backend.
#[derive(Clone, Debug)]
pub(crate) enum Backend<R, M> {
    Rocks(R),
    Memory(M),
}

/// Evaluates an expression for either variant.
macro_rules! either {
    ($value:expr, $inner:ident => $result:expr) => {
        match $value {
            Backend::Rocks($inner) => $result,
            Backend::Memory($inner) => $result,
        }
    };
}

/// Like `either`, and wraps the result in the same variant.
macro_rules! map {
    ($value:expr, $inner:ident => $result:expr) => {
        match $value {
            Backend::Rocks($inner) => Backend::Rocks($result),
            Backend::Memory($inner) => Backend::Memory($result),
        }
    };
}

impl<R: View, M: View> View for Backend<R, M> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        either!(self, disk => disk.get(key))
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        either!(self, disk => disk.scan(range, visit))
    }
}

impl<R: Disk, M: Disk> Disk for Backend<R, M> {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        either!(self, disk => disk.write(batch))
    }

    async fn sync(&self) -> Result<(), Error> {
        either!(self, disk => disk.sync().await)
    }

    fn size_bytes(&self, range: &KeyRange) -> Result<u64, Error> {
        either!(self, disk => disk.size_bytes(range))
    }

    fn reclaim_space(&self) {
        either!(self, disk => disk.reclaim_space());
    }

    fn reclaim_range(&self, range: &KeyRange) {
        either!(self, disk => disk.reclaim_range(range));
    }

    fn erase_deleted(&self, available_bytes: u64, stop: &std::sync::mpsc::Receiver<()>) -> Result<(), String> {
        either!(self, disk => disk.erase_deleted(available_bytes, stop))
    }

    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        either!(self, disk => disk.last(range))
    }

    fn closed(&self) -> BoxFuture<'static, ()> {
        either!(self, disk => disk.closed())
    }
}

impl<R: StateDisk, M: StateDisk> StateDisk for Backend<R, M> {
    type Held = Backend<R::Held, M::Held>;
    type Frozen = Backend<R::Frozen, M::Frozen>;
    type Body = Backend<R::Body, M::Body>;
    type Incoming = Backend<R::Incoming, M::Incoming>;

    const IMAGE_FORMAT: u32 = R::IMAGE_FORMAT;

    fn read<T>(&self, reader: impl FnOnce(&dyn View) -> T) -> T {
        either!(self, disk => disk.read(reader))
    }

    fn write_replayable(&self, batch: Batch) -> Result<(), Error> {
        either!(self, disk => disk.write_replayable(batch))
    }

    async fn make_durable(&self) -> Result<(), Error> {
        either!(self, disk => disk.make_durable().await)
    }

    fn get_durable(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        either!(self, disk => disk.get_durable(key))
    }

    async fn hold(&self) -> Result<Self::Held, Error> {
        Ok(map!(self, disk => disk.hold().await?))
    }

    async fn freeze(&self, range: KeyRange, head: Vec<u8>) -> Result<(Option<Bytes>, Self::Frozen), Error> {
        match self {
            Self::Rocks(disk) => disk.freeze(range, head).await.map(|(head, rows)| (head, Backend::Rocks(rows))),
            Self::Memory(disk) => disk.freeze(range, head).await.map(|(head, rows)| (head, Backend::Memory(rows))),
        }
    }

    async fn available_bytes(&self) -> Option<u64> {
        either!(self, disk => disk.available_bytes().await)
    }

    async fn receive(&self) -> Result<Self::Incoming, Error> {
        Ok(map!(self, disk => disk.receive().await?))
    }

    async fn install(&self, range: KeyRange, body: Self::Body) -> Result<(), Error> {
        match (self, body) {
            (Self::Rocks(disk), Backend::Rocks(body)) => disk.install(range, body).await,
            (Self::Memory(disk), Backend::Memory(body)) => disk.install(range, body).await,
            _ => unreachable!("a disk installs only the images that it has received"),
        }
    }
}

impl<R: HeldRows, M: HeldRows> HeldRows for Backend<R, M> {
    async fn read<T: Send + 'static>(&self, job: impl FnOnce(&dyn View) -> T + Send + 'static) -> Result<T, Error> {
        either!(self, rows => rows.read(job).await)
    }
}

impl<R: FrozenRows, M: FrozenRows> FrozenRows for Backend<R, M> {
    type Body = Backend<R::Body, M::Body>;

    async fn build(self, replace: (Vec<u8>, Bytes)) -> Result<Self::Body, Error> {
        Ok(map!(self, rows => rows.build(replace).await?))
    }
}

impl<R: ImageBody, M: ImageBody> ImageBody for Backend<R, M> {
    fn len_bytes(&self) -> u64 {
        either!(self, body => body.len_bytes())
    }

    fn xxh3(&self) -> u128 {
        either!(self, body => body.xxh3())
    }

    async fn read_at(&self, offset: u64, max_bytes: usize) -> Result<Bytes, Error> {
        either!(self, body => body.read_at(offset, max_bytes).await)
    }
}

impl<R: ImageWriter, M: ImageWriter> ImageWriter for Backend<R, M> {
    type Body = Backend<R::Body, M::Body>;

    async fn append(self, piece: Bytes) -> Result<Self, Error> {
        Ok(map!(self, writer => writer.append(piece).await?))
    }

    async fn finish(self) -> Result<Self::Body, Error> {
        Ok(map!(self, writer => writer.finish().await?))
    }
}
