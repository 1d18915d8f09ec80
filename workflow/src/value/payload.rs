//! A JSON text that is passed through unchanged.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock, Weak};

use serde::de::{self, Deserialize, Deserializer};
use serde::ser::{Serialize, Serializer};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

use super::Value;
use super::digits::{LargeNumbers, large_numbers};
use super::validate::ValidJson;

/// Maximum size of a payload in bytes, wherever it enters or leaves an execution.
pub const PAYLOAD_BYTES_MAX: usize = 2 << 20;

/// The text is not exactly one JSON value within Orbit's limits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a JSON value: {0}")]
pub struct PayloadError(String);

impl PayloadError {
    pub(super) fn new(fault: &serde_json::Error) -> Self {
        PayloadError(fault.to_string())
    }
}

/// A JSON text kept byte for byte, known to be exactly one value. Cheap to clone.
///
/// Two payloads are equal if their texts are. Use [`Payload::value`] to compare their contents.
#[derive(Clone)]
pub struct Payload(Arc<PayloadInner>);

struct PayloadInner {
    text: Box<str>,
    /// The parsed text, cached by [`Payload::shared_value`].
    value: OnceLock<Value>,
    estimated_bytes: OnceLock<u32>,
    /// The cached numbers beyond i64. Boxed, because few payloads are ever searched for them.
    large_numbers: OnceLock<Box<LargeNumbers>>,
    /// The cached hash and canonical text. Boxed, because only large payloads need them.
    identity: OnceLock<Box<Identity>>,
}

/// Cached results that each take a pass over the text.
#[derive(Default)]
struct Identity {
    sha256: OnceLock<[u8; 32]>,
    /// The canonical text, or `None` if the text is already canonical.
    canonical: OnceLock<Option<Payload>>,
}

/// A handle that does not keep a payload's text in memory.
#[derive(Debug)]
pub struct WeakPayload(Weak<PayloadInner>);

impl WeakPayload {
    /// A handle to `payload`.
    pub fn new(payload: &Payload) -> Self {
        Self(Arc::downgrade(&payload.0))
    }

    /// The payload, if it is still in use.
    pub fn upgrade(&self) -> Option<Payload> {
        self.0.upgrade().map(Payload)
    }
}

impl PartialEq for Payload {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.text == other.0.text
    }
}

impl Eq for Payload {}

impl Hash for Payload {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.text.hash(state);
    }
}

impl Payload {
    fn keep(text: &str) -> Self {
        Payload(Arc::new(PayloadInner {
            text: Box::from(text),
            value: OnceLock::new(),
            estimated_bytes: OnceLock::new(),
            large_numbers: OnceLock::new(),
            identity: OnceLock::new(),
        }))
    }

    /// Validates and keeps a text. White space around the value is trimmed, and white space inside it is preserved.
    ///
    /// # Errors
    ///
    /// As [`Value::from_json`].
    pub fn parse(text: &str) -> Result<Self, PayloadError> {
        // Validate with the same parser as `value`, so that `value` cannot fail later.
        serde_json::from_str::<ValidJson>(text).map_err(|fault| PayloadError::new(&fault))?;
        // Trim only JSON's white space: nothing else can surround a valid value.
        Ok(Payload::keep(text.trim_matches([' ', '\t', '\r', '\n'])))
    }

    /// Wraps a text that is known to be valid, such as one from storage, without parsing it. If it is invalid after
    /// all, its value is null.
    pub fn stored(text: &str) -> Self {
        Payload::keep(text)
    }

    /// Like [`stored`](Self::stored), for a text whose hash is known.
    #[doc(hidden)]
    pub fn stored_with_sha256(text: &str, sha256: [u8; 32]) -> Self {
        let payload = Payload::keep(text);
        payload.identity().sha256.get_or_init(|| sha256);
        payload
    }

    fn identity(&self) -> &Identity {
        self.0.identity.get_or_init(Box::default)
    }

    /// SHA-256 of the text, cached for all clones.
    pub(crate) fn sha256(&self) -> [u8; 32] {
        *self.identity().sha256.get_or_init(|| Sha256::digest(self.as_str()).into())
    }

    /// The text of [`Value::to_json`], cached for all clones.
    #[doc(hidden)]
    #[must_use]
    pub fn canonical(&self) -> Payload {
        let canonical = self.identity().canonical.get_or_init(|| {
            let text = self.value().to_json();
            (text != self.as_str()).then(|| Payload::keep(&text))
        });
        canonical.as_ref().unwrap_or(self).clone()
    }

    /// True if `value` is a clone of this payload's [`shared_value`](Self::shared_value).
    pub(crate) fn is_source_of(&self, value: &Value) -> bool {
        match (self.0.value.get(), value) {
            (Some(Value::Map(own)), Value::Map(other)) => Arc::ptr_eq(own, other),
            (Some(Value::List(own)), Value::List(other)) => Arc::ptr_eq(own, other),
            (Some(Value::String(own)), Value::String(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }

    /// The payload `null`.
    pub fn null() -> Self {
        Payload::keep("null")
    }

    /// The original text.
    pub fn as_str(&self) -> &str {
        &self.0.text
    }

    /// The length of the text in bytes.
    #[allow(clippy::len_without_is_empty)] // Never empty: an empty text is not JSON.
    pub fn len(&self) -> usize {
        self.0.text.len()
    }

    /// True if the text is `null`.
    pub fn is_null(&self) -> bool {
        &*self.0.text == "null"
    }

    /// The parsed value. The cost is linear in the length of the text.
    pub fn value(&self) -> Value {
        // The same parser validated the text when the payload was first created, so this cannot fail.
        self.0.value.get().cloned().unwrap_or_else(|| Value::from_json(&self.0.text).unwrap_or_default())
    }

    /// The parsed value, cached and shared by all clones. Use it for payloads that are read repeatedly, such as an
    /// execution's input in a fan-out. The cache lives as long as the payload.
    pub fn shared_value(&self) -> Value {
        let parse = || {
            super::memory::note_cached(self.estimated_bytes());
            self.value()
        };
        self.0.value.get_or_init(parse).clone()
    }

    /// An upper estimate of the memory that the value takes, cached for all clones.
    pub(crate) fn estimated_bytes(&self) -> usize {
        let estimate = || u32::try_from(super::estimated_bytes(&self.0.text)).unwrap_or(u32::MAX);
        *self.0.estimated_bytes.get_or_init(estimate) as usize
    }

    /// The numbers beyond i64, cached for all clones.
    pub(super) fn large_numbers(&self) -> &LargeNumbers {
        self.0.large_numbers.get_or_init(|| Box::new(large_numbers(&self.0.text)))
    }

    /// The compact text. A payload with numbers beyond i64 keeps its numbers as written.
    pub(crate) fn compact(&self) -> Payload {
        let value = self.value();
        let compact = Payload::from(&value);
        if !super::has_large_double(compact.as_str()) {
            return compact;
        }
        super::with_numbers_of(&serde_json::Value::from(&value), self.as_str())
    }
}

impl Default for Payload {
    fn default() -> Self {
        Payload::null()
    }
}

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.text)
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.text)
    }
}

impl From<&Value> for Payload {
    /// Serializes a value as compact JSON. The value must come from parsing or from an expression, which guarantees
    /// that the text can be parsed again.
    fn from(value: &Value) -> Self {
        Payload::keep(&value.to_json())
    }
}

impl From<Value> for Payload {
    fn from(value: Value) -> Self {
        Payload::from(&value)
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            // Serialize through a borrowed `RawValue`, which writes the text verbatim and allocates nothing.
            let raw: &RawValue = serde_json::from_str(&self.0.text).map_err(serde::ser::Error::custom)?;
            raw.serialize(serializer)
        } else {
            serializer.serialize_str(&self.0.text)
        }
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let raw = Box::<RawValue>::deserialize(deserializer)?;
            Payload::parse(raw.get()).map_err(de::Error::custom)
        } else {
            let text = String::deserialize(deserializer)?;
            Payload::parse(&text).map_err(de::Error::custom)
        }
    }
}
