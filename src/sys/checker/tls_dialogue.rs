//! Runs a protocol dialogue inside TLS.

use super::dialogue::{Dialogue, Step};
use super::error::ProbeError;
use super::tls::{Progress, TlsError, TlsSession};

/// Wraps the protocol exchange of a health check, such as HTTP, in TLS. The inner exchange begins after the
/// handshake.
#[derive(Debug)]
pub(super) struct Tls<'d, D> {
    session: TlsSession,
    inner: &'d mut D,
    is_established: bool,
    /// Whether to send `close_notify` before closing (`tls_compliant`).
    sends_close_notify: bool,
}

impl<'d, D: Dialogue> Tls<'d, D> {
    /// Runs the protocol exchange `inner` in a new TLS session.
    pub(super) fn new(session: TlsSession, inner: &'d mut D, sends_close_notify: bool) -> Self {
        Self { session, inner, is_established: false, sends_close_notify }
    }

    /// Passes all decrypted data to the protocol inside TLS.
    async fn read(&mut self) -> Result<Step, ProbeError> {
        let mut piece = vec![0; 16 * 1024];
        loop {
            match self.session.read(&mut piece) {
                Err(error) => return self.aborted(error.into()).await.map(|()| Step::Done(Vec::new())),
                Ok(Progress::Wait) => return Ok(Step::Send(self.session.outgoing())),
                Ok(Progress::End) => {
                    self.inner.closed().await?;
                    return Ok(self.finish());
                }
                Ok(Progress::Done(length)) => {
                    match self.inner.receive(piece.get(..length).unwrap_or_default()).await? {
                        Step::Read => {}
                        Step::Send(text) => drop(self.session.write(&text)?),
                        Step::Done(_) => return Ok(self.finish()),
                    }
                }
            }
        }
    }

    fn finish(&mut self) -> Step {
        if self.sends_close_notify {
            self.session.finish();
        }
        Step::Done(self.session.outgoing())
    }
}

impl<D: Dialogue> Dialogue for Tls<'_, D> {
    fn begin(&mut self) -> Result<Vec<u8>, ProbeError> {
        self.session.handshake()?;
        Ok(self.session.outgoing())
    }

    async fn receive(&mut self, bytes: &[u8]) -> Result<Step, ProbeError> {
        self.session.receive(bytes);
        if !self.is_established {
            if self.session.handshake()? == Progress::Wait {
                return Ok(Step::Send(self.session.outgoing()));
            }
            self.is_established = true;
            let text = self.inner.begin()?;
            self.session.write(&text)?;
        }
        self.read().await
    }

    /// Handles the server closing the connection. A missing TLS `close_notify` is accepted, since many servers omit it.
    async fn closed(&mut self) -> Result<(), ProbeError> {
        if self.is_established {
            return self.inner.closed().await;
        }
        Err(TlsError::ClosedInHandshake.into())
    }

    /// Treats a connection reset or a TLS error as the end of the response, as keepalived does. A server causes a reset
    /// if it closes without reading the client's last TLS record.
    async fn aborted(&mut self, cause: ProbeError) -> Result<(), ProbeError> {
        match self.closed().await {
            Err(ProbeError::Server(_)) => Err(cause),
            result => result,
        }
    }

    fn missing(&self) -> &'static str {
        if self.is_established { self.inner.missing() } else { "TLS" }
    }
}
