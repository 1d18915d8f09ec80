//! The signature schemes of webhooks. Each signature is an HMAC.
//!
//! ```text
//!   standard   webhook-signature: v1,BASE64 …        over  webhook-id . webhook-timestamp . body
//!   github     x-hub-signature-256: sha256=HEX       over  body
//!   stripe     stripe-signature: t=TIME,v1=HEX,…     over  TIME . body
//!   slack      x-slack-signature: v0=HEX             over  v0 : x-slack-request-timestamp : body
//!   twilio     x-twilio-signature: BASE64            over  the URL and the sorted fields of the form
//!   hmac       as configured                         over  [time .] body
//! ```
//!
//! No error message quotes a secret or the request.

use std::ops::RangeInclusive;

use axum::http::{HeaderMap, HeaderName};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use orbit_wire::api::{HmacSettings, WebhookSettings};
use orbit_wire::engine::WebhookRecord;
use ring::hmac;
use subtle::ConstantTimeEq;

pub(super) mod twilio;

use crate::util::random_bytes;

const SECRET_PREFIX: &str = "whsec_";
const SECRET_BYTES_MAX: usize = 1_024;
const WINDOW_DEFAULT_MS: u64 = 300_000;
const WINDOW_MS: RangeInclusive<u64> = 1_000..=7 * 86_400_000;
/// Maximum length of a configured header name or prefix.
const SETTING_BYTES_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Standard,
    GitHub,
    Stripe,
    Slack,
    Twilio,
    Hmac,
}

/// The parts of a request that a signature may cover.
pub(super) struct SignedRequest<'r> {
    /// The node's URL for senders, if it is known.
    pub(super) base_url: Option<&'r str>,
    /// The path and the query.
    pub(super) target: &'r str,
    pub(super) headers: &'r HeaderMap,
    pub(super) body: &'r [u8],
}

/// The signature settings of a webhook.
pub(crate) struct Scheme {
    pub(super) kind: Kind,
    /// The header with the signatures, in lower case.
    pub(super) header: String,
    /// The text before each signature.
    prefix: String,
    algorithm: hmac::Algorithm,
    decode: fn(&str) -> Option<Vec<u8>>,
    timestamp_header: Option<String>,
    window_ms: u64,
}

impl Scheme {
    /// Validates the settings.
    pub(crate) fn of(settings: &WebhookSettings) -> Result<Self, String> {
        let (kind, header, prefix) = match settings.scheme() {
            "" | "standard" => (Kind::Standard, "webhook-signature", "v1,"),
            "github" => (Kind::GitHub, "x-hub-signature-256", "sha256="),
            "stripe" => (Kind::Stripe, "stripe-signature", "v1="),
            "slack" => (Kind::Slack, "x-slack-signature", "v0="),
            "twilio" => (Kind::Twilio, "x-twilio-signature", ""),
            "hmac" => (Kind::Hmac, "x-signature", ""),
            _ => return Err("`scheme` must be standard, github, stripe, slack, twilio or hmac".to_owned()),
        };
        let mut scheme = Self {
            kind,
            header: header.to_owned(),
            prefix: prefix.to_owned(),
            algorithm: hmac::HMAC_SHA256,
            decode: if kind == Kind::Standard { from_base64 } else { from_hex },
            timestamp_header: (kind == Kind::Slack).then(|| "x-slack-request-timestamp".to_owned()),
            window_ms: settings.replay_window_ms.unwrap_or(WINDOW_DEFAULT_MS),
        };
        if let Some(custom) = settings.hmac.as_ref().filter(|custom| **custom != HmacSettings::default()) {
            scheme.customize(custom)?;
        }
        let signs_time = matches!(kind, Kind::Standard | Kind::Stripe) || scheme.timestamp_header.is_some();
        if settings.replay_window_ms.is_some() && !signs_time {
            return Err("this scheme signs no time; omit `replay_window_ms`".to_owned());
        }
        if !WINDOW_MS.contains(&scheme.window_ms) {
            return Err("`replay_window_ms` must be 1 second to 7 days".to_owned());
        }
        Ok(scheme)
    }

    fn customize(&mut self, custom: &HmacSettings) -> Result<(), String> {
        if self.kind != Kind::Hmac {
            return Err("the `hmac` settings need the scheme hmac".to_owned());
        }
        self.algorithm = match custom.algorithm() {
            "" | "sha256" => hmac::HMAC_SHA256,
            "sha512" => hmac::HMAC_SHA512,
            "sha1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            _ => return Err("`hmac.algorithm` must be sha256, sha512 or sha1".to_owned()),
        };
        self.decode = match custom.encoding() {
            "" | "hex" => from_hex,
            "base64" => from_base64,
            _ => return Err("`hmac.encoding` must be hex or base64".to_owned()),
        };
        self.prefix = custom.prefix().to_owned();
        if self.prefix.len() > SETTING_BYTES_MAX || !self.prefix.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            return Err(format!("`hmac.prefix` can have {SETTING_BYTES_MAX} printable ASCII characters"));
        }
        if let Some(header) = header_name("header", custom.header())? {
            self.header = header;
        }
        self.timestamp_header = header_name("timestamp_header", custom.timestamp_header())?;
        if self.timestamp_header.as_ref() == Some(&self.header) {
            return Err("`hmac.timestamp_header` must differ from `hmac.header`".to_owned());
        }
        Ok(())
    }

    /// Validates a secret, and returns its key.
    pub(crate) fn key(&self, secret: &str) -> Result<hmac::Key, String> {
        if !(1..=SECRET_BYTES_MAX).contains(&secret.len()) || secret.contains(char::is_control) {
            return Err(format!("the secret must have 1 to {SECRET_BYTES_MAX} bytes and no control characters"));
        }
        if self.kind != Kind::Standard {
            return Ok(hmac::Key::new(self.algorithm, secret.as_bytes()));
        }
        let bytes = from_base64(secret.strip_prefix(SECRET_PREFIX).unwrap_or(secret)).filter(|bytes| !bytes.is_empty());
        let bytes =
            bytes.ok_or("a secret of the standard scheme is Base64 after whsec_; check the secret and `scheme`")?;
        Ok(hmac::Key::new(self.algorithm, &bytes))
    }

    /// Checks that a signature matches one of the secrets. It computes one HMAC per secret, however many signatures
    /// the request has.
    pub(super) fn verify(&self, secrets: &[&str], request: &SignedRequest<'_>, now_ms: u64) -> Result<(), String> {
        let SignedRequest { headers, body, .. } = *request;
        let list = match self.kind {
            Kind::Standard => standard_header(headers, "signature")?,
            _ => header(headers, &self.header)?,
        };
        let (id, time) = match self.kind {
            Kind::Standard => (Some(standard_header(headers, "id")?), Some(standard_header(headers, "timestamp")?)),
            Kind::Stripe => (None, Some(entries(list, "t=").next().ok_or("the header stripe-signature has no `t=`")?)),
            Kind::Twilio => return twilio::verify(secrets, list, request),
            kind => {
                let time = self.timestamp_header.as_ref().map(|name| header(headers, name)).transpose()?;
                ((kind == Kind::Slack).then_some("v0"), time)
            }
        };
        let length = self.algorithm.digest_algorithm().output_len();
        let given: Vec<_> =
            entries(list, &self.prefix).filter_map(self.decode).filter(|one| one.len() == length).collect();
        if given.is_empty() {
            return Err(format!("the header {} has no signature of the expected form; check the scheme", self.header));
        }
        let matches = |key: hmac::Key| {
            let mut context = hmac::Context::with_key(&key);
            for field in id.into_iter().chain(time) {
                context.update(field.as_bytes());
                context.update(if self.kind == Kind::Slack { b":" } else { b"." });
            }
            context.update(body);
            let expected = context.sign();
            given.iter().any(|one| bool::from(one.as_slice().ct_eq(expected.as_ref())))
        };
        if !secrets.iter().filter_map(|secret| self.key(secret).ok()).any(matches) {
            return Err("the signature does not match; check the secret, and that no proxy changes the body".to_owned());
        }
        time.map_or(Ok(()), |time| self.check_time(time, now_ms))
    }

    fn check_time(&self, time: &str, now_ms: u64) -> Result<(), String> {
        let signed = time.parse::<u64>().map_err(|_| "the signed time is not a Unix time in seconds")?;
        let (now, window) = (now_ms / 1_000, self.window_ms / 1_000);
        let (distance, side) = (signed.abs_diff(now), if signed < now { "past" } else { "future" });
        if distance > window {
            return Err(format!("the signed time is {distance} s in the {side}; the replay window is {window} s"));
        }
        Ok(())
    }
}

/// A secret of 256 random bits that suits every scheme. `None` if the system provides no randomness.
pub(crate) fn new_secret() -> Option<String> {
    let bytes = random_bytes().ok()?;
    Some(format!("{SECRET_PREFIX}{}", BASE64_STANDARD.encode(bytes)))
}

pub(super) fn valid_secrets(record: &WebhookRecord, now_ms: u64) -> Vec<&str> {
    let previous = record.previous_secret.as_deref().filter(|_| now_ms < record.previous_secret_until_ms);
    [record.secret.as_str()].into_iter().chain(previous).collect()
}

/// A header of Standard Webhooks. Senders that use Svix have the same headers under another prefix.
pub(super) fn standard_header<'h>(headers: &'h HeaderMap, field: &str) -> Result<&'h str, String> {
    let standard = header(headers, &format!("webhook-{field}"));
    standard.or_else(|missing| header(headers, &format!("svix-{field}")).map_err(|_| missing))
}

fn header<'h>(headers: &'h HeaderMap, name: &str) -> Result<&'h str, String> {
    let mut values = headers.get_all(name).iter();
    match (values.next().map(|value| value.to_str()), values.next()) {
        (None, _) => Err(format!("the header {name} is missing; check the scheme, and that the sender has a secret")),
        (Some(Ok(text)), None) if !text.is_empty() => Ok(text),
        // Refuse a repeated header, because expressions would see its second value, which no signature covers.
        _ => Err(format!("the header {name} must occur once, with ASCII text")),
    }
}

/// Splits `list` at spaces or commas, and returns the value after each `prefix`. The prefix itself may contain spaces
/// and commas.
fn entries<'l>(list: &'l str, prefix: &str) -> impl Iterator<Item = &'l str> {
    const SEPARATORS: [char; 2] = [' ', ','];
    let starts = [0].into_iter().chain(list.match_indices(SEPARATORS).map(|(at, _)| at + 1));
    starts.filter_map(move |start| list[start..].strip_prefix(prefix)?.split(SEPARATORS).next())
}

fn header_name(field: &str, text: &str) -> Result<Option<String>, String> {
    match HeaderName::try_from(text) {
        Ok(name) if text.len() <= SETTING_BYTES_MAX => Ok(Some(name.to_string())),
        _ if text.is_empty() => Ok(None),
        _ => Err(format!("`hmac.{field}` must be a header name of at most {SETTING_BYTES_MAX} characters")),
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    hex::decode(text).ok()
}

fn from_base64(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

#[cfg(test)]
mod tests;
