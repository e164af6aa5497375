//! Loads certificates and keys in PEM format from memory into an OpenSSL context.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;

use memchr::memmem;
use nix::sys::memfd::{MFdFlags, memfd_create};
use openssl::error::ErrorStack;
use openssl::pkey::PKey;
use openssl::ssl::SslContextBuilder;
use openssl::x509::X509;

use super::error::first_reason;

/// The label of a certificate that has trust settings attached, as in RHEL's `ca-bundle.trust.crt`. OpenSSL accepts it
/// in files, but [`X509::stack_from_pem`] skips it.
const TRUSTED_LABEL: &str = "TRUSTED CERTIFICATE-----";

/// Why PEM data cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum PemError {
    #[error("{}", first_reason(.0))]
    OpenSsl(#[from] ErrorStack),
    #[error("no certificate found")]
    NoCertificate,
    #[error("the password contains a NUL byte")]
    NulInPassword,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Trusts the CA certificates in `pem`.
pub(super) fn add_authorities(context: &mut SslContextBuilder, pem: &[u8]) -> Result<(), PemError> {
    if memmem::find(pem, TRUSTED_LABEL.as_bytes()).is_some() {
        // Trust settings can also distrust a certificate, and only OpenSSL's file loader applies them.
        let mut file = File::from(memfd_create(c"ca", MFdFlags::MFD_CLOEXEC).map_err(io::Error::from)?);
        file.write_all(pem)?;
        return Ok(context.set_ca_file(format!("/proc/self/fd/{}", file.as_raw_fd()))?);
    }
    let certificates = X509::stack_from_pem(pem)?;
    if certificates.is_empty() {
        return Err(PemError::NoCertificate);
    }
    for certificate in certificates {
        context.cert_store_mut().add_cert(certificate)?;
    }
    Ok(())
}

/// Sets the client certificate, which is the first in `pem`. The others are sent as its chain.
pub(super) fn set_certificate(context: &mut SslContextBuilder, pem: &[u8]) -> Result<(), PemError> {
    // Trust settings have no effect on a certificate that is only sent.
    let pem = String::from_utf8_lossy(pem).replace(TRUSTED_LABEL, "CERTIFICATE-----");
    let mut certificates = X509::stack_from_pem(pem.as_bytes())?.into_iter();
    let own = certificates.next().ok_or(PemError::NoCertificate)?;
    context.set_certificate(&own)?;
    for issuer in certificates {
        context.add_extra_chain_cert(issuer)?;
    }
    Ok(())
}

/// Sets the client's private key. `password` may be empty; with none at all, OpenSSL would prompt on the terminal.
pub(super) fn set_key(context: &mut SslContextBuilder, pem: &[u8], password: &[u8]) -> Result<(), PemError> {
    // The openssl crate panics on a NUL byte.
    if password.contains(&0) {
        return Err(PemError::NulInPassword);
    }
    let key = PKey::private_key_from_pem_passphrase(pem, password)?;
    Ok(context.set_private_key(&key)?)
}
