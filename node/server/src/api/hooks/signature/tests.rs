use proptest::prelude::*;
use proptest::test_runner::Config;

use super::*;

/// A valid request. Its first header has the signature.
#[derive(Clone, Debug)]
struct Vector {
    settings: WebhookSettings,
    secret: &'static str,
    headers: Vec<(&'static str, String)>,
    body: &'static str,
    now: u64,
}

impl Vector {
    fn new(scheme: &str, secret: &'static str, headers: &[(&'static str, &str)], body: &'static str, now: u64) -> Self {
        let settings = WebhookSettings { scheme: Some(scheme.into()), ..WebhookSettings::default() };
        Self { settings, secret, headers: headers.iter().map(|&(name, text)| (name, text.into())).collect(), body, now }
    }

    fn verify_with(&self, edit: impl FnOnce(&mut Self)) -> Result<(), String> {
        let mut new = self.clone();
        edit(&mut new);
        let headers =
            new.headers.iter().map(|(name, text)| (HeaderName::from_static(name), text.as_bytes().try_into().unwrap()));
        let secrets = ["b3RoZXI=", new.secret];
        let request =
            SignedRequest { base_url: None, target: "/", headers: &headers.collect(), body: new.body.as_bytes() };
        Scheme::of(&new.settings).unwrap().verify(&secrets, &request, new.now * 1_000)
    }
}

/// From `TestWebhookSign` in the Go library of the Standard Webhooks project.
fn standard() -> Vector {
    let headers = [
        ("webhook-signature", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="),
        ("webhook-id", "msg_p5jXN8AQM9LWM0D4loKWxJek"),
        ("webhook-timestamp", "1614265330"),
    ];
    Vector::new("standard", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", &headers, r#"{"test": 2432232314}"#, 1614265330)
}

/// From "Validating webhook deliveries" in GitHub's documentation.
fn github() -> Vector {
    let headers = [("x-hub-signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17")];
    Vector::new("github", "It's a Secret to Everybody", &headers, "Hello, World!", 0)
}

/// Computed with `WebhookSignature` of Stripe's Python library, version 17.2.0.
const STRIPE: &str = "248a374f50f943a28b0f6ab50faf9a7e7e29b710fa26df9fb1618b9bf8ea9c9a";

fn stripe() -> Vector {
    let header = format!("t=1700000000,v1={STRIPE}");
    Vector::new("stripe", "whsec_test_secret", &[("stripe-signature", &header)], r#"{"id":"evt_1"}"#, 1700000000)
}

/// The generic scheme with a timestamp signs the same text as Stripe.
fn timed_hmac() -> Vector {
    let headers = vec![("x-mac", format!("MAC v1,{STRIPE}")), ("x-time", "1700000000".into())];
    let [header, timestamp_header, prefix, scheme] =
        ["X-Mac", "X-Time", "MAC v1,", "hmac"].map(|text| Some(text.to_owned()));
    let hmac = Some(HmacSettings { header, timestamp_header, prefix, ..HmacSettings::default() });
    Vector { settings: WebhookSettings { scheme, hmac, ..WebhookSettings::default() }, headers, ..stripe() }
}

/// Test case 2 of RFC 4231. The values for SHA-1 and SHA-512 are computed with Python's `hmac`.
fn generic(algorithm: &str, encoding: &str, signature: &str) -> Vector {
    let mut vector = Vector::new("hmac", "Jefe", &[("x-signature", signature)], "what do ya want for nothing?", 0);
    let (algorithm, encoding) = (Some(algorithm.into()), Some(encoding.into()));
    vector.settings.hmac = Some(HmacSettings { algorithm, encoding, ..HmacSettings::default() });
    vector
}

fn all() -> Vec<Vector> {
    let sha512 = "Fkt6e/z4GeLjlfvnO1bgo4e9ZCIugx/WECcM1+olBVSXWL91wFqZSm0DT2X48Ob9yuqxo01Ka0tjbgcKOLznNw==";
    vec![
        standard(),
        github(),
        stripe(),
        timed_hmac(),
        generic("", "", "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"),
        generic("sha1", "hex", "EFFCDF6AE5EB2FA2D27416D5F184DF9C259A7C79"),
        generic("sha512", "base64", sha512),
    ]
}

#[test]
fn known_signatures_verify_unless_signed_data_is_changed() {
    for vector in all() {
        assert_eq!(vector.verify_with(|_| ()), Ok(()), "{vector:?}");
        assert!(vector.verify_with(|new| new.body = "{}").unwrap_err().contains("does not match"));
        assert!(vector.verify_with(|new| new.secret = "AAAA").unwrap_err().contains("does not match"));
        for (at, header) in vector.headers.iter().enumerate() {
            assert!(vector.verify_with(|new| drop(new.headers.remove(at))).unwrap_err().contains(header.0));
            assert!(vector.verify_with(|new| new.headers.push(header.clone())).unwrap_err().contains("once"));
            assert!(vector.verify_with(|new| new.headers[at].1.push('0')).is_err());
            for length in 0..header.1.trim_end_matches('=').len() {
                assert!(vector.verify_with(|new| new.headers[at].1.truncate(length)).is_err());
            }
        }
    }
}

#[test]
fn replay_window_applies_in_both_directions() {
    for mut vector in [standard(), stripe(), timed_hmac()] {
        for (setting, window) in [(None, 300), (Some(7_000), 7)] {
            vector.settings.replay_window_ms = setting;
            assert_eq!(vector.verify_with(|new| new.now += window), Ok(()));
            assert_eq!(vector.verify_with(|new| new.now -= window), Ok(()));
            assert!(vector.verify_with(|new| new.now += window + 1).unwrap_err().contains("past"));
            assert!(vector.verify_with(|new| new.now -= window + 1).unwrap_err().contains("future"));
        }
    }
    let replay = Vector { now: 1800000000, ..stripe() };
    assert!(replay.verify_with(|new| new.headers[0].1.push_str(",t=1800000000")).is_err());
    assert!(replay.verify_with(|new| new.headers[0].1.insert_str(0, "t=1800000000,")).is_err());
}

#[test]
fn other_signature_versions_are_ignored() {
    for (vector, version) in [(standard(), "v1a"), (standard(), "xv1"), (stripe(), "v0")] {
        assert!(vector.verify_with(|new| new.headers[0].1 = new.headers[0].1.replace("v1", version)).is_err());
    }
}

#[test]
fn standard_scheme_accepts_svix_headers_and_a_bare_secret() {
    let mut vector = standard();
    [vector.headers[0].0, vector.headers[1].0, vector.headers[2].0] = ["svix-signature", "svix-id", "svix-timestamp"];
    assert_eq!(vector.verify_with(|new| new.secret = &new.secret[SECRET_PREFIX.len()..]), Ok(()));
}

#[test]
fn previous_secret_expires() {
    let (secret, previous_secret) = ("new".into(), Some("old".into()));
    let record = WebhookRecord { secret, previous_secret, previous_secret_until_ms: 5, ..WebhookRecord::default() };
    assert_eq!([4, 5].map(|now_ms| valid_secrets(&record, now_ms)), [vec!["new", "old"], vec!["new"]]);
}

proptest! {
    #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

    #[test]
    fn a_valid_signature_is_found_among_others(
        vector in prop::sample::select(all()),
        before in "((v1,|v1=|v0=|sha256=|=|)([0-9a-f]{64}|[A-Z]{42}A=|x|)[ ,]){0,4}",
        after in "([ ,][ -~]{0,70}){0,3}",
    ) {
        let header = format!("{before}{}{after}", vector.headers[0].1);
        prop_assert_eq!(vector.verify_with(|new| new.headers[0].1 = header), Ok(()));
    }

    #[test]
    fn an_arbitrary_header_is_refused(
        vector in prop::sample::select(all()),
        at: prop::sample::Index,
        text in "(t=|v1=|v1,|sha256=|[ ,=.é-]|[0-9]{1,30}|[0-9a-f]{64}|[A-Z]{42}A=){0,8}",
    ) {
        prop_assert!(vector.verify_with(|new| at.get_mut(&mut new.headers).1 = text).is_err());
    }
}
