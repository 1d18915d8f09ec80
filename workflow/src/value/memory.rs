//! Estimates the memory that a JSON text takes once it is parsed into a [`Value`](super::Value). That can be up to 70
//! times the text's length.

use std::cell::Cell;

use super::text::{BLOCK_BYTES, is_plain};

/// Memory of a map, including the first node of its B-tree.
const MAP_BYTES: usize = 576;
const KEY_BYTES: usize = 40;
/// Memory of a list, including the capacity for its first elements.
const LIST_BYTES: usize = 160;
/// Memory of one element, allowing for a list whose capacity is half unused.
const ELEMENT_BYTES: usize = 48;
/// Memory of a string's header, counted once for each of the string's two quotes.
const QUOTE_BYTES: usize = 16;

/// An upper estimate of the memory of a parsed text. It is part of the language, so it must not depend on the platform.
#[must_use]
pub fn estimated_bytes(text: &str) -> usize {
    let (mut bytes, mut in_string, mut is_escaped) = (text.len(), false, false);
    for block in text.as_bytes().chunks(BLOCK_BYTES) {
        if in_string && is_plain(block) {
            is_escaped = false;
            continue;
        }
        for &byte in block {
            bytes += match byte {
                b'"' if !is_escaped => {
                    in_string = !in_string;
                    QUOTE_BYTES
                }
                _ if in_string => 0,
                b'{' => MAP_BYTES,
                b':' => KEY_BYTES,
                b'[' => LIST_BYTES,
                b',' => ELEMENT_BYTES,
                _ => 0,
            };
            is_escaped = byte == b'\\' && !is_escaped;
        }
    }
    bytes
}

thread_local! {
    static CACHED_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// Counts memory that a run keeps after the current decision, such as a loaded row or a parsed payload.
pub fn note_cached(bytes: usize) {
    CACHED_BYTES.set(CACHED_BYTES.get().wrapping_add(bytes));
}

/// Runs `work`, and returns the memory that it has [cached](note_cached) on this thread.
pub fn measure_cached(work: impl FnOnce()) -> usize {
    let before = CACHED_BYTES.get();
    work();
    CACHED_BYTES.get().wrapping_sub(before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_tracked_across_blocks() {
        for (before, after) in (0..=2 * BLOCK_BYTES).flat_map(|before| (60..70).map(move |after| (before, after))) {
            for escape in ["\\n", "\\\"", "\\\\"] {
                let text = format!(r#"["{}{escape}{}",1]"#, "{".repeat(before), ",".repeat(after));
                assert_eq!(estimated_bytes(&text), text.len() + LIST_BYTES + 2 * QUOTE_BYTES + ELEMENT_BYTES);
            }
        }
    }

    #[test]
    fn brackets_inside_strings_do_not_count_as_containers() {
        let text = r#"["{\"[,\\",{}]"#;
        assert_eq!(estimated_bytes(text), text.len() + LIST_BYTES + 2 * QUOTE_BYTES + ELEMENT_BYTES + MAP_BYTES);
    }
}
