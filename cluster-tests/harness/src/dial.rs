//! Connections over a custom network, such as a simulated one.

use std::fmt;
use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

/// A connection over any transport.
pub trait Wire: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Wire for T {}

type Opening = BoxFuture<'static, io::Result<Box<dyn Wire>>>;

/// Opens connections to `host:port`. Clones share the same connect function.
#[derive(Clone)]
pub struct Dial(Arc<dyn Fn(String) -> Opening + Send + Sync>);

impl fmt::Debug for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dial")
    }
}

impl Dial {
    /// Creates a dialer from a connect function.
    pub fn new(open: impl Fn(String) -> Opening + Send + Sync + 'static) -> Self {
        Self(Arc::new(open))
    }

    /// Opens a connection.
    pub(crate) fn open(&self, address: &str) -> Opening {
        (self.0)(address.to_owned())
    }
}
