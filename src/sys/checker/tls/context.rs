//! The OpenSSL client contexts: a lenient one for health checks, and one that verifies the server.

use openssl::error::ErrorStack;
use openssl::ssl::{Ssl, SslContext, SslContextBuilder, SslMethod, SslOptions, SslVerifyMode, SslVersion};
use vrrpd_model::units::any_bytes::bytes_of;

use super::error::TlsError;
use super::files::TlsFiles;
use super::{pem, vendored};

/// OpenSSL cipher list for health checks. It allows weak ciphers, since checks must reach old servers and send no
/// secrets.
const LENIENT_CIPHERS: &str = "DEFAULT:@SECLEVEL=0";
/// `SSL_OP_LEGACY_SERVER_CONNECT`, for which the openssl crate has no name: accept servers without RFC 5746.
const LEGACY_SERVER_CONNECT: SslOptions = SslOptions::from_bits_retain(0x4);

/// The settings that TLS sessions share. Creating the first context initializes OpenSSL.
#[derive(Debug)]
pub(in crate::checker) struct TlsContext(SslContext);

impl TlsContext {
    /// Creates a context that accepts any server certificate, as keepalived does.
    pub(in crate::checker) fn new(files: &TlsFiles) -> Result<Self, TlsError> {
        Self::with_files(lenient_builder().map_err(TlsError::setup)?, files)
    }

    /// Like [`Self::new`], but a session also records whether the host's trust store accepts the certificate. It may
    /// block while it reads the trust store.
    pub(in crate::checker) fn inspecting(files: &TlsFiles) -> Result<Self, TlsError> {
        let mut builder = lenient_builder().map_err(TlsError::setup)?;
        load_trust_store(&mut builder).map_err(TlsError::setup)?;
        Self::with_files(builder, files)
    }

    /// Creates a context that verifies the server with the configured CA, or else with the host's trust store. It may
    /// block while it reads the trust store.
    pub(in crate::checker) fn verifying(files: &TlsFiles) -> Result<Self, TlsError> {
        Self::with_files(verifying_builder(files.ca.is_none()).map_err(TlsError::setup)?, files)
    }

    fn with_files(mut builder: SslContextBuilder, files: &TlsFiles) -> Result<Self, TlsError> {
        if let Some(file) = &files.ca {
            file.load("ca", |content| pem::add_authorities(&mut builder, content))?;
        }
        if let Some(file) = &files.certificate {
            file.load("certificate", |content| pem::set_certificate(&mut builder, content))?;
        }
        if let Some(file) = &files.key {
            let password = bytes_of(files.password.as_deref().unwrap_or_default());
            file.load("key", |content| pem::set_key(&mut builder, content, &password))?;
        }
        Ok(Self(builder.build()))
    }

    /// Creates the state of one connection.
    pub(super) fn connection(&self) -> Result<Ssl, TlsError> {
        Ssl::new(&self.0).map_err(TlsError::setup)
    }
}

fn client_builder() -> Result<SslContextBuilder, ErrorStack> {
    if vendored::IS_USED {
        vendored::init_without_config();
    }
    SslContextBuilder::new(SslMethod::tls_client())
}

fn lenient_builder() -> Result<SslContextBuilder, ErrorStack> {
    let mut builder = client_builder()?;
    builder.set_min_proto_version(None)?;
    builder.set_options(LEGACY_SERVER_CONNECT);
    builder.set_cipher_list(LENIENT_CIPHERS)?;
    if vendored::IS_USED {
        vendored::keep_client_hello_small(&mut builder);
    }
    Ok(builder)
}

fn verifying_builder(uses_trust_store: bool) -> Result<SslContextBuilder, ErrorStack> {
    let mut builder = client_builder()?;
    // `MinProtocol` in openssl.cnf may already be stricter.
    if builder.min_proto_version() != Some(SslVersion::TLS1_3) {
        builder.set_min_proto_version(Some(SslVersion::TLS1_2))?;
    }
    builder.set_verify(SslVerifyMode::PEER);
    if uses_trust_store {
        load_trust_store(&mut builder)?;
    }
    Ok(builder)
}

fn load_trust_store(builder: &mut SslContextBuilder) -> Result<(), ErrorStack> {
    if vendored::IS_USED {
        vendored::load_trust_store(builder);
        return Ok(());
    }
    builder.set_default_verify_paths()
}
