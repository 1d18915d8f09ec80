//! Stored data. The input is tried as a Raft record, a history event, a row of run state and an index key.
#![no_main]

use bytes::Bytes;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let value = Bytes::copy_from_slice(data);
    orbit_raft::network::fuzz::row(&value);
    orbit_actors::fuzz::event(&value);
    orbit_actors::fuzz::state_row(data);
    orbit_actors::fuzz::key(data);
});
