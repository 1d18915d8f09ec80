//! Cron expressions: an accepted expression fires, and its next occurrence does not depend on where the search starts.
#![no_main]

use workflow::internal::{Cron, Zone};

/// Half an hour before the clocks of Berlin go forward in 2027.
const AFTER_MS: u64 = 1_806_193_800_000;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let Ok(cron) = Cron::parse(text) else { return };
    assert!(cron.next_after(&Zone::utc(), AFTER_MS).is_some());
    let zone = Zone::parse("Europe/Berlin").unwrap();
    if let Some(next_ms) = cron.next_after(&zone, AFTER_MS) {
        assert!(next_ms > AFTER_MS);
        assert_eq!(cron.next_after(&zone, next_ms - 1), Some(next_ms));
    }
});
