//! Rates of limits: an accepted rate survives a round trip through its normalized text.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    orbit_actors::fuzz::rate(&String::from_utf8_lossy(data));
});
