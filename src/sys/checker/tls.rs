//! Runs a protocol dialogue inside TLS.

use std::ffi::CString;

use vrrpd_model::units::any_bytes::bytes_of;

use super::dialogue::{Dialogue, Step};
use super::error::ProbeError;
use super::libraries::{Progress, TlsContext, TlsError, TlsSession};

/// Wraps the protocol exchange of a health check, such as HTTP, in TLS. The inner exchange begins after the
/// handshake.
#[derive(Debug)]
pub(super) struct Tls<'d, D> {
    session: TlsSession,
    inner: &'d mut D,
    is_established: bool,
    /// Whether to send `close_notify` before closing (`tls_compliant`).
    sends_close_notify: bool,
    /// Whether the handshake fails if the server's certificate is invalid.
    verifies: bool,
}

impl<'d, D: Dialogue> Tls<'d, D> {
    /// Creates a TLS session around the protocol exchange `inner`. `name`, if given, is sent as SNI.
    pub(super) fn new(
        context: &TlsContext,
        inner: &'d mut D,
        name: Option<&str>,
        sends_close_notify: bool,
    ) -> Result<Self, ProbeError> {
        let name = name.map(|name| CString::new(&*bytes_of(name))).transpose();
        let name = name.map_err(TlsError::from)?;
        let session = TlsSession::new(context, name.as_deref())?;
        Ok(Self { session, inner, is_established: false, sends_close_notify, verifies: false })
    }

    /// Requires a certificate for `server`, an IP address or a host name. The context must be a verifying one. As
    /// with `curl --cacert`, the CA file may contain an intermediate certificate or the server's own.
    pub(super) fn verify(&mut self, server: &str) -> Result<(), TlsError> {
        self.verifies = true;
        self.session.allow_partial_chain();
        self.session.expect_server(server)
    }

    /// Continues the handshake. An error names the certificate's defect if that is the cause.
    fn handshake(&mut self) -> Result<Progress, TlsError> {
        let progress = self.session.handshake();
        progress.map_err(|error| self.session.verify_error().filter(|_| self.verifies).unwrap_or(error))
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
            if self.handshake()? == Progress::Wait {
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

#[cfg(test)]
#[path = "tls_tests.rs"]
mod tests;
