//! The source of random ids and tokens.

/// The source of randomness for tokens and ids. Simulations supply their own.
#[derive(Clone, Copy, Debug)]
pub struct RandomSource(pub fn() -> [u8; 16]);

impl Default for RandomSource {
    fn default() -> Self {
        Self(|| *uuid::Uuid::new_v4().as_bytes())
    }
}

impl RandomSource {
    /// A secret or a unique id.
    pub(crate) fn sixteen_bytes(&self) -> bytes::Bytes {
        [self.eight_bytes(), self.eight_bytes()].concat().into()
    }

    /// The random part of a token.
    pub(crate) fn eight_bytes(&self) -> [u8; 8] {
        // Hash the 16 bytes instead of truncating them, because six bits of a version 4 UUID are fixed.
        xxhash_rust::xxh3::xxh3_64(&(self.0)()).to_be_bytes()
    }
}
