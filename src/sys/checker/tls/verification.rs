//! The identity that a server's certificate must prove, checked alike in every version of OpenSSL.

use std::net::IpAddr;

use openssl::error::ErrorStack;
use openssl::ssl::{Ssl, SslVerifyMode};
use openssl::stack::Stack;
use openssl::x509::store::X509StoreBuilder;
use openssl::x509::verify::{X509CheckFlags, X509VerifyFlags, X509VerifyParam};
use openssl::x509::{X509Ref, X509StoreContext, X509StoreContextRef, X509VerifyResult};

/// The IP address or host name that the server's certificate must be valid for. It needs a verifying context.
#[derive(Clone, Copy, Debug)]
pub(in crate::checker) struct Verification<'s> {
    pub(in crate::checker) server: &'s str,
    /// Whether a trusted certificate need not be a self-signed root. As with `curl --cacert`, the CA file may then
    /// contain an intermediate certificate or the server's own.
    pub(in crate::checker) allows_partial_chain: bool,
}

impl Verification<'_> {
    /// Makes the handshake fail for any other server.
    ///
    /// A host name may match the common name of a certificate that has no DNS names (RFC 6125, 6.4.4). OpenSSL 4.1
    /// no longer has that rule: it compares the common name never or always. The comparison is therefore always on,
    /// and a certificate with DNS names is checked a second time.
    pub(super) fn apply(self, ssl: &mut Ssl) -> Result<(), ErrorStack> {
        let parameters = ssl.param_mut();
        if self.allows_partial_chain {
            parameters.set_flags(X509VerifyFlags::PARTIAL_CHAIN)?;
        }
        if let Ok(address) = self.server.parse::<IpAddr>() {
            return parameters.set_ip(address);
        }
        parameters.set_hostflags(X509CheckFlags::ALWAYS_CHECK_SUBJECT);
        parameters.set_host(self.server)?;
        let host = self.server.to_owned();
        ssl.set_verify_callback(SslVerifyMode::PEER, move |is_valid, chain| {
            is_valid && (chain.error_depth() > 0 || check_dns_names(chain, &host))
        });
        Ok(())
    }
}

/// Returns whether the server's certificate has no DNS names, or one for `host`. Otherwise it sets the chain's error.
fn check_dns_names(chain: &mut X509StoreContextRef, host: &str) -> bool {
    let Some(certificate) = chain.current_cert() else { return false };
    if !has_dns_names(certificate) {
        return true;
    }
    let result = match_server(certificate, host).unwrap_or(X509VerifyResult::APPLICATION_VERIFICATION);
    chain.set_error(result);
    result == X509VerifyResult::OK
}

fn has_dns_names(certificate: &X509Ref) -> bool {
    certificate.subject_alt_names().is_some_and(|names| names.iter().any(|name| name.dnsname().is_some()))
}

/// Compares a host name or IP address with the certificate's. The openssl crate does that only as part of a
/// verification, so this runs one in which the certificate itself is trusted.
pub(super) fn match_server(certificate: &X509Ref, server: &str) -> Result<X509VerifyResult, ErrorStack> {
    let mut parameters = X509VerifyParam::new()?;
    parameters.set_flags(X509VerifyFlags::PARTIAL_CHAIN)?;
    if !has_dns_names(certificate) {
        parameters.set_hostflags(X509CheckFlags::ALWAYS_CHECK_SUBJECT);
    }
    match server.parse::<IpAddr>() {
        Ok(address) => parameters.set_ip(address)?,
        Err(_) => parameters.set_host(server)?,
    }

    let mut store = X509StoreBuilder::new()?;
    store.set_param(&parameters)?;
    store.add_cert(certificate.to_owned())?;
    let (store, intermediates) = (store.build(), Stack::new()?);
    X509StoreContext::new()?.init(&store, certificate, &intermediates, |context| {
        context.verify_cert()?;
        Ok(context.error())
    })
}
