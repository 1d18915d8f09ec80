//! Task tokens: a token has exactly one text encoding, because histories compare tokens as text.
#![no_main]

use workflow::command::Token;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Ok(text) = std::str::from_utf8(data) else { return };
    if let Ok(token) = text.parse::<Token>() {
        assert_eq!(token.to_string(), text);
    }
});
