//! Why a TLS client could not be set up, or why its connection failed.

use std::io;

use openssl::error::{Error, ErrorStack};

/// Why a TLS client could not be set up, or why its connection failed.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// OpenSSL could not create a context or a session; contains OpenSSL's error text.
    #[error("OpenSSL cannot allocate a TLS context: {0}")]
    Setup(String),
    /// The server name contains a NUL byte.
    #[error("the TLS server name contains a NUL byte")]
    Nul,
    /// The CA, certificate or key file cannot be loaded.
    #[error("cannot load the {kind} {path}: {reason}")]
    File { kind: &'static str, path: String, reason: String },
    /// OpenSSL does not accept this host name or address as the identity to verify.
    #[error("OpenSSL cannot verify a certificate for {0}")]
    ServerName(String),
    /// The TLS handshake or a TLS record failed; contains OpenSSL's error text.
    #[error("TLS: {0}")]
    Protocol(String),
    /// The server's certificate failed verification; contains OpenSSL's error text.
    #[error("TLS: certificate verification failed: {0}")]
    Certificate(String),
    /// The server's certificate has wrong dates or names.
    #[error("TLS: {0}")]
    Defect(#[from] CertificateDefect),
    #[error("closed the connection during the TLS handshake")]
    ClosedInHandshake,
    /// The connection that carries the TLS session failed.
    #[error(transparent)]
    Transport(#[from] io::Error),
}

/// Why clients reject a server's certificate, with the remedy.
#[derive(Debug, thiserror::Error)]
pub enum CertificateDefect {
    #[error("the server sent no certificate")]
    Missing,
    #[error("the certificate has a malformed date (replace the certificate)")]
    MalformedDate,
    #[error("the certificate expired on {0} (renew it, and reload the service)")]
    Expired(String),
    #[error("the certificate is not valid until {0} (check the clocks of this node and of the issuer)")]
    NotYetValid(String),
    #[error(
        "the intermediate certificate {name} expired on {end} (install the CA's current chain, and reload the service)"
    )]
    IssuerExpired { name: String, end: String },
    #[error("the intermediate certificate {name} is not valid until {start} (check the clock of this node)")]
    IssuerNotYetValid { name: String, start: String },
    #[error("the certificate is not valid for {server} but for {names} (replace it, or correct `host`)")]
    OtherName { server: String, names: String },
}

impl TlsError {
    pub(super) fn setup(errors: ErrorStack) -> Self {
        Self::Setup(first_reason(&errors).to_owned())
    }
}

/// Returns the text of the oldest OpenSSL error, which is the cause of the later ones.
pub(super) fn first_reason(errors: &ErrorStack) -> &'static str {
    errors.errors().first().and_then(Error::reason).unwrap_or("error")
}
