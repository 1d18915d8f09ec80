//! Kernel counters of the node processes. They come from `/proc` and `/sys`, so only Linux has them.
//!
//! Syncs are counted in one of two ways, and a report says which:
//!
//! - `perf`: the processes' own calls of fdatasync and fsync, by `perf stat` on their tracepoints. Exact; needs `perf`
//!   and permission to use it.
//! - `device`: flushes of the data's block device (field 16 of its `stat`). The count includes other processes, and one
//!   flush can serve several syncs.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::fs::{major, minor};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// Timeout for starting or stopping perf.
const PERF: Duration = Duration::from_secs(10);
/// Index of the flush count in a device's `stat`.
const FLUSHES: usize = 15;
/// Index of `utime` in a process's `stat`, counted from after the name. `stime` follows it.
const CPU_FIELD: usize = 11;

/// A running count of syncs.
pub(super) enum Syncs {
    Perf(Child),
    Device {
        stat: PathBuf,
        before: u64,
    },
    /// Syncs are not counted, because neither perf nor device statistics are available.
    Uncounted,
}

/// Number of syncs and the method that counted them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SyncCount {
    pub(super) syncs: Option<u64>,
    pub(super) by: &'static str,
}

impl Syncs {
    pub(super) async fn begin(pids: &[u32], data: Option<&Path>) -> Self {
        if !pids.is_empty()
            && let Some(perf) = perf(pids).await
        {
            return Self::Perf(perf);
        }
        match data.and_then(device) {
            Some(stat) => flushes(&stat).map_or(Self::Uncounted, |before| Self::Device { stat, before }),
            None => Self::Uncounted,
        }
    }

    /// Stops counting and returns the total.
    pub(super) async fn end(self) -> SyncCount {
        match self {
            Self::Perf(child) => SyncCount { syncs: perf_end(child).await, by: "perf" },
            Self::Device { stat, before } => {
                SyncCount { syncs: flushes(&stat).map(|after| after.saturating_sub(before)), by: "device" }
            }
            Self::Uncounted => SyncCount { syncs: None, by: "none" },
        }
    }
}

/// Starts `perf stat`, which counts only while a child command runs. The child is a shell that prints a line once
/// counting has begun, and exits when its stdin closes.
async fn perf(pids: &[u32]) -> Option<Child> {
    let pids: Vec<_> = pids.iter().map(u32::to_string).collect();
    let mut child = Command::new("perf")
        .args(["stat", "-x", ",", "-e", "syscalls:sys_enter_fdatasync,syscalls:sys_enter_fsync", "-p"])
        .arg(pids.join(","))
        .args(["--", "sh", "-c", "echo; read end"])
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .ok()?;
    let mut line = String::new();
    let mut stdout = BufReader::new(child.stdout.take()?);
    match timeout(PERF, stdout.read_line(&mut line)).await {
        Ok(Ok(1..)) => Some(child),
        _ => None,
    }
}

async fn perf_end(mut child: Child) -> Option<u64> {
    drop(child.stdin.take());
    let mut text = String::new();
    timeout(PERF, child.stderr.take()?.read_to_string(&mut text)).await.ok()?.ok()?;
    let _ = timeout(PERF, child.wait()).await;
    perf_sum(&text)
}

/// Sums perf's counts. A line is like `1234,,syscalls:sys_enter_fdatasync,…`, or `<not counted>,…` for zero.
fn perf_sum(text: &str) -> Option<u64> {
    let counts: Vec<u64> = text
        .lines()
        .filter(|line| line.contains("sys_enter_"))
        .map(|line| line.split(',').next().unwrap_or_default().parse().unwrap_or(0))
        .collect();
    (!counts.is_empty()).then(|| counts.iter().sum())
}

/// The `stat` file of the device that holds a path.
fn device(path: &Path) -> Option<PathBuf> {
    let device = rustix::fs::stat(path).ok()?.st_dev;
    let stat = PathBuf::from(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
    stat.exists().then_some(stat)
}

fn flushes(stat: &Path) -> Option<u64> {
    std::fs::read_to_string(stat).ok()?.split_whitespace().nth(FLUSHES)?.parse().ok()
}

/// Bytes that a process has caused to be written to storage.
pub(super) fn written_bytes(pid: u32) -> Option<u64> {
    field(&format!("/proc/{pid}/io"), "write_bytes:")
}

/// Resident memory of a process.
pub(super) fn rss_bytes(pid: u32) -> Option<u64> {
    field(&format!("/proc/{pid}/status"), "VmRSS:").map(|kib| kib * 1024)
}

/// CPU time of a process, over all its threads.
pub(super) fn cpu_time(pid: u32) -> Option<Duration> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // Skip past the last `)`, because the program name is in parentheses and may contain any character.
    let (_, fields) = text.rsplit_once(')')?;
    let ticks: Vec<u64> =
        fields.split_whitespace().skip(CPU_FIELD).take(2).filter_map(|text| text.parse().ok()).collect();
    Some(Duration::from_millis(ticks.iter().sum::<u64>() * 1_000 / rustix::param::clock_ticks_per_second()))
}

/// True if one of RocksDB's flush or compaction threads in a process is at work.
pub(super) fn is_compacting(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let mut stats = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
    stats.any(|stat| is_busy_rocksdb_thread(&stat))
}

/// True if a thread's `stat` has a RocksDB name, and the thread is runnable or waits for the disk.
fn is_busy_rocksdb_thread(stat: &str) -> bool {
    stat.rsplit_once(") ").is_some_and(|(name, fields)| name.contains("(rocksdb:") && fields.starts_with(['R', 'D']))
}

fn field(file: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_working_rocksdb_threads_count_as_compaction() {
        let stats = ["7 (rocksdb:low) R 1", "7 (rocksdb:high) D 1", "7 (rocksdb:low) S 1", "7 (orbit) R 1"];
        assert_eq!(stats.map(is_busy_rocksdb_thread), [true, true, false, false]);
    }

    #[test]
    fn perf_counts_are_summed() {
        let text = "12,,syscalls:sys_enter_fdatasync,100,100.00,,\n<not counted>,,syscalls:sys_enter_fsync,0,0.00,,\n";
        assert_eq!(perf_sum(text), Some(12));
        assert_eq!(perf_sum("No permission to enable syscalls event.\n"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn process_counters_are_read_from_proc() {
        let pid = std::process::id();
        assert!(rss_bytes(pid).is_some_and(|bytes| bytes > 100_000));
        assert!(written_bytes(pid).is_some());
        let before = cpu_time(pid).unwrap();
        while cpu_time(pid).unwrap() == before {
            std::hint::black_box([0_u64; 4096]);
        }
        assert_eq!((rss_bytes(u32::MAX), cpu_time(u32::MAX)), (None, None));
    }
}
