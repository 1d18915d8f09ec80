//! The stored form of a backup file. Its contents are an LZ4 block, preceded by their size.
//!
//! ```text
//!   plain:      "ORBITBK" 0x01 | SHA-256 of the path and the block (32) | block
//!   encrypted:  "ORBITBK" 0x02 | key id (8) | salt (32) | AES-256-GCM of the block, with its tag
//! ```
//!
//! The checksum and the GCM tag also cover the file's path, so a file that was moved or swapped is refused. Each file
//! has its own encryption key, derived with HKDF-SHA256 from the configured key and the salt. A constant nonce is
//! therefore safe.

use std::path::Path;
use std::sync::Once;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::digest::{self, SHA256};
use ring::hkdf::{HKDF_SHA256, Salt};

use super::key_file::{KEY_CHARS_MIN, KeyFile};
use crate::util::{random_bytes, read_text};

const PLAIN: &[u8; 8] = b"ORBITBK\x01";
const ENCRYPTED: &[u8; 8] = b"ORBITBK\x02";
/// Maximum size of a file, both before and after compression. The files that Orbit writes are much smaller.
pub(super) const FILE_BYTES_MAX: usize = 256 << 20;
const ALTERED: &str = "it is truncated or altered";
const ONLY_PUBLIC: &str = "backup.key_file has only public text, which protects nothing; add a key from \
                           `openssl rand -hex 32` as its first line";

/// The keys in a key file. New files are encrypted with the first key, and any of the keys can decrypt. Without keys,
/// files are not encrypted.
#[derive(Default)]
pub(super) struct Keys(KeyFile);

impl Keys {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        KeyFile::parse(&read_text(path)?).map(Self).ok_or_else(|| {
            format!(
                "{} must have one random key of at least {KEY_CHARS_MIN} characters per line; create one with \
                 `openssl rand -hex 32`",
                path.display()
            )
        })
    }

    fn secrets(&self) -> Result<&[String], &'static str> {
        if self.0.secrets.is_empty() && !self.0.lines.is_empty() {
            return Err(ONLY_PUBLIC);
        }
        Ok(&self.0.secrets)
    }

    /// The ids of the keys that may encrypt.
    pub(super) fn ids(&self) -> Result<Vec<u64>, &'static str> {
        Ok(self.secrets()?.iter().map(|key| u64::from_be_bytes(key_id(key))).collect())
    }

    /// The key that 0.8.0 takes from this file, if it accepts the file and that key is not the first secret.
    pub(super) fn legacy(&self) -> Option<Self> {
        let (line, secret) = self.0.lines.first().zip(self.0.secrets.first())?;
        let differs = line != secret && self.0.lines.iter().all(|line| line.len() >= KEY_CHARS_MIN);
        differs.then(|| Self(KeyFile { secrets: vec![line.clone()], lines: Vec::new() }))
    }

    pub(super) fn seal(&self, path: &str, contents: &[u8]) -> Result<Vec<u8>, String> {
        let mut block = lz4_flex::block::compress_prepend_size(contents);
        let Some(key) = self.secrets()?.first() else {
            return Ok([PLAIN, checksum(path, &block).as_ref(), &block].concat());
        };
        let salt = random_bytes().map_err(|error| error.to_string())?;
        let tag = file_key(key, &salt)?.seal_in_place_separate_tag(nonce(), Aad::from(path), &mut block);
        let tag = tag.map_err(|_| "encryption failed")?;
        Ok([ENCRYPTED.as_slice(), &key_id(key), &salt, &block, tag.as_ref()].concat())
    }

    /// Returns the contents of a file, or the reason why it cannot be read.
    pub(super) fn open(&self, path: &str, file: &[u8]) -> Result<Vec<u8>, String> {
        if let Some(rest) = file.strip_prefix(ENCRYPTED) {
            return decompress(&self.decrypt(path, rest)?);
        }
        let (sum, block) = file.strip_prefix(PLAIN).and_then(<[u8]>::split_first_chunk::<32>).ok_or(ALTERED)?;
        if checksum(path, block).as_ref() != sum {
            return Err(ALTERED.to_owned());
        }
        decompress(block)
    }

    fn decrypt(&self, path: &str, file: &[u8]) -> Result<Vec<u8>, String> {
        let (id, rest) = file.split_first_chunk::<8>().ok_or(ALTERED)?;
        let (salt, sealed) = rest.split_first_chunk::<32>().ok_or(ALTERED)?;
        let mut keys = self.0.secrets.iter().chain(&self.0.lines);
        let key = keys.find(|key| key_id(key) == *id).ok_or(match self.0.lines.is_empty() {
            true => "it is encrypted; set backup.key_file",
            false => "it is encrypted with a key that backup.key_file does not have",
        })?;
        if !self.0.secrets.contains(key) {
            warn_of_public_key(path);
        }
        let mut block = sealed.to_vec();
        let opened = file_key(key, salt)?.open_in_place(nonce(), Aad::from(path), &mut block);
        let length = opened.map_err(|_| ALTERED)?.len();
        block.truncate(length);
        Ok(block)
    }
}

fn warn_of_public_key(path: &str) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(path, "a backup is encrypted with a public line of backup.key_file, so anyone can read it");
    });
}

fn checksum(path: &str, block: &[u8]) -> digest::Digest {
    let mut context = digest::Context::new(&SHA256);
    [path.as_bytes(), b"\0", block].into_iter().for_each(|part| context.update(part));
    context.finish()
}

/// Derives a short id from a key. The id is stored in each encrypted file, so that a wrong key can be told apart from a
/// damaged file.
fn key_id(key: &str) -> [u8; 8] {
    let digest = checksum("orbit backup key id", key.as_bytes());
    std::array::from_fn(|index| digest.as_ref()[index])
}

fn file_key(key: &str, salt: &[u8; 32]) -> Result<LessSafeKey, &'static str> {
    let secret = Salt::new(HKDF_SHA256, salt).extract(key.as_bytes());
    let derived = secret.expand(&[b"orbit backup file"], &AES_256_GCM).map_err(|_| "key derivation failed")?;
    Ok(LessSafeKey::new(UnboundKey::from(derived)))
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn decompress(block: &[u8]) -> Result<Vec<u8>, String> {
    let (size, block) = lz4_flex::block::uncompressed_size(block).map_err(|_| ALTERED)?;
    if size > FILE_BYTES_MAX {
        return Err(format!("its contents are larger than {FILE_BYTES_MAX} bytes"));
    }
    lz4_flex::block::decompress(block, size).map_err(|_| ALTERED.to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    fn keys(letters: &str) -> Keys {
        let lines: Vec<_> = letters.chars().map(|letter| letter.to_string().repeat(32)).collect();
        Keys(KeyFile { secrets: lines.clone(), lines })
    }

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn sealed_file_opens_only_if_unmodified_and_at_its_original_path(
            contents in prop::collection::vec(0..4_u8, 0..300), letters in "a?", at in 0..1_000_usize, bit in 0..8,
        ) {
            let keys = keys(&letters);
            let mut file = keys.seal("a/b", &contents).unwrap();
            prop_assert_eq!(keys.open("a/b", &file), Ok(contents));
            prop_assert!(keys.open("a/c", &file).is_err());
            let at = at % file.len();
            prop_assert!(keys.open("a/b", &file[..at]).is_err());
            file[at] ^= 1_u8 << bit;
            prop_assert!(keys.open("a/b", &file).is_err());
        }
    }

    #[test]
    fn first_key_encrypts_and_every_key_decrypts() {
        let file = keys("ab").seal("p", b"card 4111").unwrap();
        assert!(!file.windows(4).any(|part| part == b"4111"));
        assert_eq!(keys("ca").open("p", &file).unwrap(), b"card 4111");
        assert!(keys("b").open("p", &file).unwrap_err().contains("does not have"));
        assert!(keys("").open("p", &file).unwrap_err().contains("set backup.key_file"));
    }

    #[test]
    fn file_that_was_encrypted_with_a_public_first_line_still_opens() {
        let (begin, body) = ("-----BEGIN OPENSSH PRIVATE KEY-----", "b".repeat(70));
        for text in [format!("{begin}\n{body}\n-----END OPENSSH PRIVATE KEY-----"), format!("ssh-rsa AAAA{body}")] {
            let file = KeyFile::parse(&text).unwrap();
            let released = Keys(KeyFile { secrets: file.lines.clone(), lines: Vec::new() });
            assert_eq!(Keys(file).open("p", &released.seal("p", b"old").unwrap()).unwrap(), b"old");
        }
    }

    #[test]
    fn key_file_may_have_a_byte_order_mark_comments_and_crlf() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("\u{feff}# new\r\n {} \r\n\r\n{}", "a".repeat(32), "b".repeat(32))).unwrap();
        assert_eq!(Keys::read(file.path()).unwrap().0, keys("ab").0);
        for text in ["", "# none", "short"] {
            std::fs::write(&file, text).unwrap();
            assert!(Keys::read(file.path()).is_err_and(|error| error.contains("at least 32")));
        }
    }
}
