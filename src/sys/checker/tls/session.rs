//! The client side of a TLS connection, which reads and writes memory buffers instead of a socket.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::mem;

use openssl::error::ErrorStack;
use openssl::ssl::{self, ErrorCode, SslStream};
use openssl::x509::X509VerifyResult;

use super::context::TlsContext;
use super::error::{TlsError, first_reason};
use super::inspection::Inspection;
use super::verification::Verification;

/// The client side of a TLS connection. The caller moves its records to and from the server.
#[derive(Debug)]
pub(in crate::checker) struct TlsSession {
    stream: SslStream<Buffers>,
    verifies: bool,
    inspection: Option<Inspection>,
}

/// The result of one TLS operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::checker) enum Progress {
    /// The TLS operation has completed. For a read or write, the value is the number of bytes transferred.
    Done(usize),
    /// The TLS operation needs more data from the server.
    Wait,
    /// The server has sent `close_notify`.
    End,
}

impl TlsSession {
    /// Creates a session that sends `name`, if given, as SNI.
    pub(in crate::checker) fn new(
        context: &TlsContext,
        name: Option<&str>,
        verification: Option<Verification<'_>>,
    ) -> Result<Self, TlsError> {
        let mut ssl = context.connection()?;
        ssl.set_connect_state();
        if let Some(name) = name {
            // The openssl crate panics on a NUL byte.
            if name.contains('\0') {
                return Err(TlsError::Nul);
            }
            // A name that is empty or too long for SNI is not sent.
            let _ = ssl.set_hostname(name);
        }
        if let Some(verification) = verification {
            // An empty name would turn OpenSSL's comparison of names off.
            if verification.server.is_empty() || verification.apply(&mut ssl).is_err() {
                return Err(TlsError::ServerName(verification.server.to_owned()));
            }
        }
        let stream = SslStream::new(ssl, Buffers::default()).map_err(TlsError::setup)?;
        Ok(Self { stream, verifies: verification.is_some(), inspection: None })
    }

    /// Makes the handshake fail unless the server's certificate passes `inspection`.
    pub(in crate::checker) fn inspect_certificate(&mut self, inspection: Inspection) {
        self.inspection = Some(inspection);
    }

    /// Feeds bytes from the server into the session.
    pub(in crate::checker) fn receive(&mut self, bytes: &[u8]) {
        self.stream.get_mut().received.extend(bytes);
    }

    /// Takes the bytes that must be sent to the server.
    pub(in crate::checker) fn outgoing(&mut self) -> Vec<u8> {
        mem::take(&mut self.stream.get_mut().outgoing)
    }

    /// Continues the handshake. An error names the certificate's defect if that is the cause.
    pub(in crate::checker) fn handshake(&mut self) -> Result<Progress, TlsError> {
        let progress = self.step(|stream| stream.do_handshake().map(|()| 0));
        let progress = progress.map_err(|error| match self.stream.ssl().verify_result() {
            defect if self.verifies && defect != X509VerifyResult::OK => {
                TlsError::Certificate(defect.error_string().to_owned())
            }
            _ => error,
        })?;

        if let Progress::Done(_) = progress
            && let Some(inspection) = &self.inspection
        {
            inspection.check(self.stream.ssl())?;
        }
        Ok(progress)
    }

    /// Decrypts application data from the server.
    pub(in crate::checker) fn read(&mut self, into: &mut [u8]) -> Result<Progress, TlsError> {
        self.step(|stream| stream.ssl_read(into))
    }

    /// Encrypts application data for the server.
    pub(in crate::checker) fn write(&mut self, bytes: &[u8]) -> Result<Progress, TlsError> {
        self.step(|stream| stream.ssl_write(bytes))
    }

    /// Queues a `close_notify` alert.
    pub(in crate::checker) fn finish(&mut self) {
        let _ = self.stream.shutdown();
    }

    fn step(
        &mut self,
        operation: impl FnOnce(&mut SslStream<Buffers>) -> Result<usize, ssl::Error>,
    ) -> Result<Progress, TlsError> {
        // OpenSSL would attribute errors that are left in this thread's queue to the operation.
        drop(ErrorStack::get());
        match operation(&mut self.stream) {
            Ok(length) => Ok(Progress::Done(length)),
            Err(error) if error.code() == ErrorCode::WANT_READ => Ok(Progress::Wait),
            Err(error) if error.code() == ErrorCode::ZERO_RETURN => Ok(Progress::End),
            Err(error) => Err(TlsError::Protocol(error.ssl_error().map_or("error", first_reason).to_owned())),
        }
    }
}

/// The TLS records that OpenSSL has yet to read, and those that it has written.
#[derive(Debug, Default)]
struct Buffers {
    received: VecDeque<u8>,
    outgoing: Vec<u8>,
}

impl Read for Buffers {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.received.is_empty() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.received.read(into)
    }
}

impl Write for Buffers {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.outgoing.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
