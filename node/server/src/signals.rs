//! Shutdown requests: SIGINT, SIGTERM or the end of standard input.

use tokio::io::Stdin;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Listens for shutdown requests.
#[derive(Debug)]
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// Standard input, if closing it should shut the node down.
    input: Option<Stdin>,
}

impl Signals {
    pub fn listen(until_stdin_ends: bool) -> std::io::Result<Self> {
        let input = until_stdin_ends.then(tokio::io::stdin);
        Ok(Self { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())?, input })
    }

    /// Waits for the next shutdown request.
    pub async fn stop(&mut self) {
        let ends = async {
            match &mut self.input {
                // Read and discard the input until it ends.
                Some(input) => drop(tokio::io::copy(input, &mut tokio::io::sink()).await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            // Stop watching standard input after it ends, because a second shutdown request would abort the graceful
            // shutdown.
            () = ends => self.input = None,
        }
    }
}
