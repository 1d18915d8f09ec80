//! Mutual proof of `cluster.secret` at the start of a peer connection. The secret itself is never sent.
//!
//! ```text
//!   dialer ── GREETING, nonce ──▶ listener
//!          ◀── GREETING, nonce ──
//!          ── HMAC(secret, "dialer", both nonces) ──▶
//!          ◀── HMAC(secret, "listener", both nonces) ──
//! ```
//!
//! The dialer sends its proof first, so merely connecting to a node yields no HMAC from which to guess the secret.

use std::io;

use ring::hmac;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::handshake::Stream;
use crate::util::random_bytes;

/// The greeting that starts the exchange. Its first byte differs from the first byte of TLS and of HTTP/2, so a
/// listener can tell the protocols apart.
pub(super) const GREETING: &[u8; 8] = b"\x00orbit/1";

type Block = [u8; 32];

/// A dialer's proof that it knows the secret. The listener keeps it, so that it can check the open connection again
/// when the secrets are reloaded.
pub(super) struct Proof {
    nonces: [Block; 2],
    tag: Block,
}

/// The cluster secrets. A dialer uses the first secret. A listener accepts any of them, so that secrets can be rotated.
pub(crate) struct Secrets(Vec<hmac::Key>);

impl Secrets {
    pub(crate) fn new(secrets: &[String]) -> Self {
        Self(secrets.iter().map(|secret| hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes())).collect())
    }

    pub(super) async fn dial(&self, stream: &mut impl Stream) -> io::Result<()> {
        let key = self.0.first().ok_or_else(mismatch)?;
        let nonces = [send_nonce(stream).await?, receive_nonce(stream).await?];
        stream.write_all(hmac::sign(key, &transcript("dialer", &nonces)).as_ref()).await?;
        let proof: Block = receive(stream).await.map_err(|_| mismatch())?;
        hmac::verify(key, &transcript("listener", &nonces), &proof).map_err(|_| mismatch())
    }

    pub(super) async fn accept(&self, stream: &mut impl Stream) -> io::Result<Proof> {
        let nonces = [receive_nonce(stream).await?, send_nonce(stream).await?];
        let proof = Proof { nonces, tag: receive(stream).await? };
        stream.write_all(hmac::sign(self.verify(&proof)?, &transcript("listener", &nonces)).as_ref()).await?;
        Ok(proof)
    }

    /// Verifies the dialer's proof and returns the matching secret. Fails if no secret matches.
    pub(super) fn verify(&self, proof: &Proof) -> io::Result<&hmac::Key> {
        let transcript = transcript("dialer", &proof.nonces);
        self.0.iter().find(|key| hmac::verify(key, &transcript, &proof.tag).is_ok()).ok_or_else(mismatch)
    }
}

fn mismatch() -> io::Error {
    io::Error::other("the nodes have different values of cluster.secret")
}

fn transcript(role: &str, nonces: &[Block; 2]) -> Vec<u8> {
    [GREETING, role.as_bytes(), nonces.as_flattened()].concat()
}

async fn send_nonce(stream: &mut impl Stream) -> io::Result<Block> {
    let nonce = random_bytes()?;
    stream.write_all(&[&GREETING[..], &nonce].concat()).await?;
    Ok(nonce)
}

async fn receive_nonce(stream: &mut impl Stream) -> io::Result<Block> {
    if receive(stream).await.ok().as_ref() != Some(GREETING) {
        return Err(io::Error::other("the other node does not use cluster.secret"));
    }
    receive(stream).await
}

async fn receive<const N: usize>(stream: &mut impl Stream) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(text: &str) -> Secrets {
        Secrets::new(&text.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[tokio::test]
    async fn handshake_succeeds_only_if_both_sides_share_a_secret() {
        for (dialer, listener, agree) in [("a", "a", true), ("b a", "a b", true), ("a", "b", false)] {
            let (mut near, mut far) = tokio::io::duplex(256);
            let accepted = tokio::spawn(async move { secrets(listener).accept(&mut far).await.is_ok() });
            assert_eq!([secrets(dialer).dial(&mut near).await.is_ok(), accepted.await.unwrap()], [agree; 2]);
        }
    }

    #[tokio::test]
    async fn an_echoed_or_replayed_proof_is_refused() {
        let (mut near, mut echo) = tokio::io::duplex(256);
        let recorded = tokio::spawn(async move {
            let greeting: [u8; 40] = receive(&mut echo).await.unwrap();
            echo.write_all(&greeting).await.unwrap();
            let proof: Block = receive(&mut echo).await.unwrap();
            echo.write_all(&proof).await.unwrap();
            [&greeting[..], &proof].concat()
        });
        assert!(secrets("a").dial(&mut near).await.is_err());
        let (mut near, mut far) = tokio::io::duplex(256);
        near.write_all(&recorded.await.unwrap()).await.unwrap();
        assert!(secrets("a").accept(&mut far).await.is_err());
    }
}
