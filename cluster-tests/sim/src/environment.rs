//! The simulated network, disks and clocks of a node.

use std::future::Future;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use orbit_harness::Dial;
use orbit_harness::dial::Wire;
use orbit_raft::clock::{Clock, Reading};
use orbit_raft::disk::{Batch, Disk, Error, KeyRange, MemoryDisk, View, Visit};
use orbit_raft::network::StreamTransport;
use orbit_raft::{Environment, PeerAddress};
use turmoil::net::TcpStream;

use crate::machine::lock;
use crate::peer_stream::PeerStream;
use crate::placement::stored::LogWrite;

/// The wall-clock start of every simulation, in Unix milliseconds.
pub(crate) const BEGAN_MS: u64 = 1_700_000_000_000;

type Connect = fn(PeerAddress) -> BoxFuture<'static, io::Result<PeerStream>>;

/// The environment of a simulated node.
#[derive(Debug)]
pub struct Simulated;

impl Environment for Simulated {
    type Runtime = orbit_raft::PlainRuntime;
    type LogDisk = LogDisk;
    type StateDisk = MemoryDisk;
    type Transport = StreamTransport<Self::Runtime, Connect>;
    type Clock = SimClock;

    fn run_writer(writer: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        drop(tokio::spawn(writer));
        Ok(())
    }

    // Runs a blocking job inline, on the simulation's thread. `Environment::spawn_blocking` delegates to this method.
    async fn apart<R: Send + 'static>(job: impl FnOnce() -> R + Send + 'static) -> Option<R> {
        Some(job())
    }
}

/// The transport between nodes.
#[must_use]
pub fn transport() -> <Simulated as Environment>::Transport {
    StreamTransport::new((|address: PeerAddress| Box::pin(async { Ok(connect(address.0).await?.into()) })) as Connect)
}

/// The dialer for clients and workers.
#[must_use]
pub fn dial() -> Dial {
    Dial::new(|address| Box::pin(async move { Ok(Box::new(connect(address).await?) as Box<dyn Wire>) }))
}

pub(crate) async fn connect(address: String) -> io::Result<TcpStream> {
    let (host, port) = address.split_once(':').ok_or(io::ErrorKind::InvalidInput)?;
    let port: u16 = port.parse().map_err(|_| io::ErrorKind::InvalidInput)?;
    TcpStream::connect((host, port)).await
}

/// A simulated disk for the Raft log. Its syncs take time and may fail.
#[derive(Debug, Clone, Default)]
pub struct LogDisk {
    /// The stored rows, synced and unsynced.
    pub rows: MemoryDisk,
    /// The duration of a sync.
    pub sync_us: Arc<AtomicU64>,
    /// If true, the next sync fails.
    pub fails: Arc<AtomicBool>,
    /// The writes that the observer has not seen yet, each with its group.
    pub(crate) writes: Arc<Mutex<Vec<(u16, LogWrite)>>>,
}

impl View for LogDisk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.rows.get(key)
    }

    fn scan(&self, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error> {
        self.rows.scan(range, visit)
    }
}

impl Disk for LogDisk {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        lock(&self.writes).extend(batch.ops().iter().filter_map(LogWrite::decode));
        self.rows.write(batch)
    }

    async fn sync(&self) -> Result<(), Error> {
        tokio::time::sleep(Duration::from_micros(self.sync_us.load(Ordering::Relaxed))).await;
        if self.fails.swap(false, Ordering::Relaxed) {
            return Err(Error::failed("syncing the store", "a fault of the simulation"));
        }
        self.rows.sync().await
    }

    fn last(&self, range: &KeyRange) -> Result<Option<(Vec<u8>, Bytes)>, Error> {
        self.rows.last(range)
    }

    fn closed(&self) -> BoxFuture<'static, ()> {
        self.rows.closed()
    }
}

/// The clocks of a machine. The wall clock may be wrong. The monotonic clock is the simulated time.
#[derive(Debug, Clone, Default)]
pub struct SimClock {
    ahead_ms: Arc<AtomicI64>,
    gain: Arc<Mutex<Drift>>,
}

/// The drift of a wall clock.
#[derive(Debug, Clone, Copy, Default)]
struct Drift {
    /// The simulated time at which the drift began.
    since: Duration,
    /// Parts per million. Negative for a slow clock.
    ppm: i64,
}

impl SimClock {
    /// Sets the offset of the wall clock.
    pub fn set_ahead_ms(&self, ahead_ms: i64) {
        self.ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }

    /// Sets the drift in parts per million, and discards the drift accumulated so far.
    pub fn set_gain(&self, now: Duration, ppm: i64) {
        *self.gain.lock().unwrap_or_else(PoisonError::into_inner) = Drift { since: now, ppm };
    }

    fn at(&self, monotonic: Duration) -> Reading {
        let Drift { since, ppm } = *self.gain.lock().unwrap_or_else(PoisonError::into_inner);
        let lasts_ms = i64::try_from(monotonic.saturating_sub(since).as_millis()).unwrap_or(i64::MAX);
        let ahead_us = 1_000 * self.ahead_ms.load(Ordering::Relaxed) + lasts_ms * ppm / 1_000;
        let began_us = (1_000 * BEGAN_MS).saturating_add_signed(ahead_us);
        Reading { monotonic, wall: Duration::from_micros(began_us) + monotonic }
    }
}

impl Clock for SimClock {
    fn read(&self) -> Reading {
        self.at(turmoil::sim_elapsed().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The offset of the wall clock at simulated time `ms`.
    fn ahead_ms(clock: &SimClock, ms: u64) -> i128 {
        let Reading { monotonic, wall } = clock.at(Duration::from_millis(ms));
        wall.as_millis().cast_signed() - monotonic.as_millis().cast_signed() - i128::from(BEGAN_MS)
    }

    #[test]
    fn drift_accumulates_until_it_is_reset() {
        let clock = SimClock::default();
        clock.set_gain(Duration::from_secs(2), 100_000);
        assert_eq!([2_000, 2_010, 7_000].map(|ms| ahead_ms(&clock, ms)), [0, 1, 500]);
        clock.set_gain(Duration::from_secs(7), -500);
        assert_eq!([7_000, 9_000].map(|ms| ahead_ms(&clock, ms)), [0, -1]);
        clock.set_gain(Duration::from_secs(9), 0);
        assert_eq!(ahead_ms(&clock, 60_000), 0);
    }
}
