//! The peer protocol over plain byte streams, for simulations that bring their own network.
//!
//! ```text
//!   opening   0x01 for frames │ 0x02 for a snapshot │ 0x03 for an introduction
//!   message   length u32, big-endian │ protobuf
//! ```
//!
//! An empty message ends a snapshot. Each further empty message is a ping, which the peer answers with an empty
//! message. This detects a dead connection as quickly as gRPC's keep-alive does in production.

use std::future::Future;
use std::io;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::StreamExt;
use futures::stream::BoxStream;
use orbit_proto::peer::{FrameBatch, Introduction, SnapshotChunk, SnapshotReply};
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;

use super::{Error, KEEP_ALIVE, MESSAGE_BYTES_MAX, PIPE_MESSAGES, PeerServer, Pipe, Transport, closing_on_drop};
use crate::consensus::Runtime;
use crate::environment::Environment;
use crate::runtime::spawn_boxed;
use crate::types::PeerAddress;

const FRAMES: u8 = 1;
const SNAPSHOT: u8 = 2;
const INTRODUCTION: u8 = 3;

/// A transport over the byte streams that `connect` opens.
pub struct StreamTransport<RT, F> {
    connect: F,
    _runtime: PhantomData<fn() -> RT>,
}

impl<RT, F> std::fmt::Debug for StreamTransport<RT, F> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StreamTransport")
    }
}

impl<RT, F> StreamTransport<RT, F> {
    /// Creates a transport that calls `connect` to open a stream to an address.
    pub fn new(connect: F) -> Self {
        StreamTransport { connect, _runtime: PhantomData }
    }
}

impl<RT, F, S, Fut> StreamTransport<RT, F>
where
    F: Fn(PeerAddress) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = io::Result<S>> + Send,
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    async fn open(&self, address: &PeerAddress, kind: u8) -> Result<S, Error> {
        let unreachable = |e: io::Error| Error::Unreachable { address: address.clone(), reason: e.to_string() };
        let mut stream = (self.connect)(address.clone()).await.map_err(unreachable)?;
        stream.write_u8(kind).await.map_err(unreachable)?;
        Ok(stream)
    }
}

impl<RT, F, S, Fut> Transport for StreamTransport<RT, F>
where
    RT: Runtime,
    F: Fn(PeerAddress) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = io::Result<S>> + Send,
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    async fn connect(&self, address: &PeerAddress) -> Result<Pipe, Error> {
        let stream = self.open(address, FRAMES).await?;
        let (reader, writer) = tokio::io::split(stream);
        let (outgoing, messages) = mpsc::channel(PIPE_MESSAGES);
        let (open, closed) = oneshot::channel();
        spawn_boxed::<RT>(async move {
            tokio::select! { biased; _ = closed => {} () = write_all(messages, writer) => {} }
        });
        Ok(Pipe { outgoing, incoming: closing_on_drop(read_all(reader), open) })
    }

    async fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<SnapshotChunk>,
    ) -> Result<SnapshotReply, Error> {
        self.send_snapshot_with(address, chunks, KEEP_ALIVE).await
    }

    async fn send_snapshot_with(
        &self,
        address: &PeerAddress,
        mut chunks: mpsc::Receiver<SnapshotChunk>,
        ping_timeout: Duration,
    ) -> Result<SnapshotReply, Error> {
        let (reader, mut writer) = tokio::io::split(self.open(address, SNAPSHOT).await?);
        let mut replies = read_all::<SnapshotReply>(reader);
        while let Some(chunk) = chunks.recv().await {
            RT::timeout(KEEP_ALIVE + ping_timeout, write_one(&mut writer, &chunk))
                .await
                .map_err(|_| Error::Interrupted)??;
        }
        let end = SnapshotChunk::default();
        write_one(&mut writer, &end).await?;
        let mut asked = false;
        loop {
            match RT::timeout(if asked { ping_timeout } else { KEEP_ALIVE }, replies.next()).await {
                Ok(Some(reply)) => {
                    let reply = reply?;
                    if reply.outcome.is_some() {
                        return Ok(reply);
                    }
                    asked = false;
                }
                Err(_) if !asked => {
                    write_one(&mut writer, &end).await?;
                    asked = true;
                }
                Ok(None) | Err(_) => return Err(Error::Interrupted),
            }
        }
    }

    async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, Error> {
        let mut stream = self.open(address, INTRODUCTION).await?;
        write_one(&mut stream, &Introduction { body: question }).await?;
        let answer: Introduction = read_one(&mut stream).await?.ok_or(Error::Interrupted)?;
        Ok(answer.body)
    }
}

/// Serves one stream that a peer has opened.
pub async fn serve_stream<E: Environment>(
    server: Arc<PeerServer<E>>,
    mut stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) {
    match stream.read_u8().await {
        Ok(FRAMES) => {
            let (reader, writer) = tokio::io::split(stream);
            let (outgoing, messages) = mpsc::channel(PIPE_MESSAGES);
            spawn_boxed::<E::Runtime>(write_all(messages, writer));
            server.exchange(read_all(reader), outgoing).await;
        }
        Ok(SNAPSHOT) => {
            let (reader, mut writer) = tokio::io::split(stream);
            let (chunks, incoming) = mpsc::channel(1);
            let reply = tokio::select! {
                biased;
                reply = server.snapshot(ReceiverStream::new(incoming).boxed()) => reply,
                () = take_chunks(read_all(reader), chunks, &mut writer) => return,
            };
            // Ignore a write error: if the reply is lost, the peer retries.
            let _ = write_one(&mut writer, &reply).await;
        }
        Ok(INTRODUCTION) => {
            if let Ok(Some(question)) = read_one::<Introduction>(&mut stream).await
                && let Ok(body) = server.introduce(question.body).await
            {
                let _ = write_one(&mut stream, &Introduction { body }).await;
            }
        }
        _ => {}
    }
}

/// Forwards the chunks of a snapshot, then answers pings. Returns when the peer disconnects.
async fn take_chunks(
    mut arriving: BoxStream<'static, Result<SnapshotChunk, Error>>,
    chunks: mpsc::Sender<Result<SnapshotChunk, Error>>,
    writer: &mut (impl AsyncWrite + Unpin),
) {
    let mut chunks = Some(chunks);
    while let Some(chunk) = arriving.next().await {
        let ended = chunk.as_ref().is_ok_and(|chunk| *chunk == SnapshotChunk::default());
        match &chunks {
            Some(_) if ended => chunks = None,
            // Ignore a failed send, which means that the snapshot was rejected early.
            Some(wanted) => drop(wanted.send(chunk).await),
            None => {
                if write_one(writer, &SnapshotReply::default()).await.is_err() {
                    return;
                }
            }
        }
    }
}

async fn write_one(stream: &mut (impl AsyncWrite + Unpin), message: &impl Message) -> Result<(), Error> {
    let mut bytes = Vec::with_capacity(4 + message.encoded_len());
    bytes.extend((message.encoded_len() as u32).to_be_bytes());
    bytes.extend(message.encode_to_vec());
    stream.write_all(&bytes).await.map_err(|_| Error::Interrupted)
}

async fn read_one<M: Message + Default>(stream: &mut (impl AsyncRead + Unpin)) -> Result<Option<M>, Error> {
    let Ok(length) = stream.read_u32().await else { return Ok(None) };
    let length = length as usize;
    if length > MESSAGE_BYTES_MAX {
        return Err(Error::Protocol(format!("a message of {length} bytes")));
    }
    let mut bytes = BytesMut::zeroed(length);
    stream.read_exact(&mut bytes).await.map_err(|_| Error::Interrupted)?;
    M::decode(bytes.freeze()).map(Some).map_err(|e| Error::Protocol(e.to_string()))
}

async fn write_all(mut messages: mpsc::Receiver<FrameBatch>, mut writer: impl AsyncWrite + Unpin) {
    while let Some(message) = messages.recv().await {
        if write_one(&mut writer, &message).await.is_err() {
            return;
        }
    }
}

fn read_all<M: Message + Default + 'static>(
    reader: impl AsyncRead + Unpin + Send + 'static,
) -> BoxStream<'static, Result<M, Error>> {
    let messages = futures::stream::unfold(Some(reader), |reader| async move {
        let mut reader = reader?;
        match read_one(&mut reader).await {
            Ok(Some(message)) => Some((Ok(message), Some(reader))),
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    });
    messages.boxed()
}
