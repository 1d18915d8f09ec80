//! Messages between nodes. The input is tried as a batch of frames and as the body of one frame.
#![no_main]

use bytes::Bytes;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let message = Bytes::copy_from_slice(data);
    for body in orbit_raft::network::fuzz::frame_bodies(message.clone()).iter().chain([&message]) {
        orbit_raft::network::fuzz::frame_body(body);
        orbit_actors::fuzz::frame_body(body);
    }
});
