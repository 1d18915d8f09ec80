//! RocksDB tuning.

use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use rocksdb::{BlockBasedOptions, Cache, DBCompressionType, Env, Options};

use super::available_memory::memory_bytes;
use super::{Error, RocksRole, rocks_prefix};

/// Options for opening or creating a [`Storage`](crate::Storage).
#[derive(Clone, Copy, Debug, Default)]
pub struct StorageOptions {
    /// Size of the state database's block cache. The default is 64 MiB.
    pub state_cache_bytes: Option<usize>,
}

/// Databases per node: the log and the state.
const DATABASES: i32 = 2;

/// Table options that keep reads from loading large neighbouring rows.
///
/// With these options, a large row starts a new block, and the index holds each block's first key. Without them, a seek
/// reads the next block of every table, and such a block may hold megabytes. The options are a string because the Rust
/// bindings have no setters for them.
const LARGE_ROWS: &str = "block_based_table_factory={block_size_deviation=99;index_type=kBinarySearchWithFirstKey}";

/// Iterators see all keys in order, unless they ask for [prefix filters](rocks_prefix).
const TOTAL_ORDER: &str = "prefix_seek_opt_in_only=true";

/// The manifest is replaced once it has doubled, and exceeds 1 MiB. An erasure relies on this to remove deleted keys.
const SMALL_MANIFEST: &str = "max_manifest_file_size=1048576;max_manifest_space_amp_pct=100";

/// Maximum input of one compaction. It is RocksDB's default for the state's size of table files.
pub(super) const COMPACTION_BYTES_MAX: u64 = 400 << 20;

/// The state's block cache size if `StorageOptions` sets none. Only the deprecated `set_state_cache_bytes` changes it.
pub(crate) static DEFAULT_STATE_CACHE_BYTES: AtomicUsize = AtomicUsize::new(64 << 20);

/// The number of compactions that the state runs at once: one per four cores.
fn compaction_threads() -> i32 {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    (cores / 4).clamp(1, 8) as i32
}

/// Sizes RocksDB's process-wide thread pools. Each database runs one flush at a time, and the log one compaction, so
/// neither database waits for the other.
pub(super) fn size_thread_pools() -> Result<(), Error> {
    let mut env = Env::new().map_err(|error| Error::failed("starting background threads", error))?;
    env.set_high_priority_background_threads(DATABASES);
    env.set_low_priority_background_threads(compaction_threads() + 1);
    Ok(())
}

/// Larger buffers mean fewer compactions. Each gets 1/64 of the memory, of which a configured cache is an eighth.
fn state_buffer_bytes(storage: StorageOptions) -> usize {
    static AVAILABLE_BYTES: LazyLock<u64> = LazyLock::new(|| memory_bytes(Path::new("/")).unwrap_or(0));
    let bytes = storage.state_cache_bytes.map_or_else(|| *AVAILABLE_BYTES / 64, |cache| cache as u64 / 8);
    bytes.clamp(16 << 20, 64 << 20) as usize
}

pub(super) fn options(role: RocksRole, storage: StorageOptions) -> Result<Options, Error> {
    let mut options = Options::default();
    options.set_paranoid_checks(true);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_max_compaction_bytes(COMPACTION_BYTES_MAX);
    // Without a size limit, RocksDB rotates its info log only at startup.
    options.set_max_log_file_size(4 << 20);
    options.set_keep_log_file_num(4);
    options.set_max_open_files(512);
    // Delete obsolete files in the background. Otherwise the last reader of a compacted table would delete the file on
    // a runtime thread.
    options.set_avoid_unnecessary_blocking_io(true);
    options.set_bytes_per_sync(1 << 20);
    // Compactions do not rewrite values in blob files. `rocks_blobs` collects their garbage.
    options.set_enable_blob_files(true);
    options.set_blob_file_size(16 << 20);
    let mut table = BlockBasedOptions::default();
    // The table format is pinned, because older versions must be able to ingest the tables of newer ones.
    table.set_format_version(5);
    table.set_block_size(16 << 10);
    // Each database holds up to four write buffers in memory, whatever the workload. The state's buffer size also
    // limits how much is replayed after a crash.
    match role {
        RocksRole::Log => {
            options.set_write_buffer_size(16 << 20);
            options.set_max_write_buffer_number(4);
            options.set_compression_type(DBCompressionType::None);
            options.set_min_blob_size(128);
            table.set_block_cache(&Cache::new_lru_cache(8 << 20));
        }
        RocksRole::State => {
            let cache_bytes = storage.state_cache_bytes.unwrap_or(DEFAULT_STATE_CACHE_BYTES.load(Ordering::Relaxed));
            let buffer_bytes = state_buffer_bytes(storage);
            options.set_write_buffer_size(buffer_bytes);
            options.set_max_write_buffer_number(4);
            options.set_compression_type(DBCompressionType::Lz4);
            // A flush writes a fifth of a buffer, and its hashed keys overlap the whole level below. Therefore compact
            // several level-0 files at once, and keep the level below about as large as those files together.
            options.set_level_zero_file_num_compaction_trigger(8);
            options.set_max_bytes_for_level_base(4 * buffer_bytes as u64);
            options.set_target_file_size_base(16 << 20);
            options.set_target_file_size_multiplier(2);
            table.set_bloom_filter(10.0, false);
            options.set_prefix_extractor(rocks_prefix::extractor());
            options.set_memtable_prefix_bloom_ratio(0.01);
            let cache = Cache::new_lru_cache(cache_bytes);
            table.set_block_cache(&cache);
            options.set_blob_cache(&cache);
            options.set_min_blob_size(16 << 10);
            options.set_blob_compression_type(DBCompressionType::Lz4);
        }
    }
    options.set_block_based_table_factory(&table);
    let threads = if role == RocksRole::State { compaction_threads() } else { 1 };
    let jobs = format!("max_background_flushes=1;max_background_compactions={threads};max_subcompactions={threads}");
    let options = options.get_options_from_string(format!("{LARGE_ROWS};{TOTAL_ORDER};{SMALL_MANIFEST};{jobs}"));
    options.map_err(|error| Error::failed("configuring the store", error))
}
