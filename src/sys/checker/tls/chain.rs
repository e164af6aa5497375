//! Finds an intermediate certificate that clients need, and reject because of its dates.
//!
//! A server may also send certificates that clients ignore: an unrelated one, an old copy of a renewed one, a root, or
//! a root that an older CA has cross-signed.

use std::cmp::Ordering;

use openssl::asn1::Asn1TimeRef;
use openssl::nid::Nid;
use openssl::x509::{X509Ref, X509VerifyResult};
use openssl_sys::{X509_V_ERR_CERT_HAS_EXPIRED, X509_V_ERR_CERT_NOT_YET_VALID};

/// Maximum number of a server's certificates that are examined, because each pair can cost a signature verification.
const MAX_CERTIFICATES: usize = 16;

/// The certificates that a server has sent, and the result of verifying them with this host's trust store.
pub(super) struct Chain<'a> {
    sent: Vec<&'a X509Ref>,
    verification: X509VerifyResult,
}

impl<'a> Chain<'a> {
    pub(super) fn new(sent: impl Iterator<Item = &'a X509Ref>, verification: X509VerifyResult) -> Self {
        Self { sent: sent.take(MAX_CERTIFICATES).collect(), verification }
    }

    /// Follows the issuers of `certificate`, and returns the first of which the server has sent no copy valid at `now`.
    pub(super) fn outdated_issuer(
        mut self,
        mut certificate: &'a X509Ref,
        now: &Asn1TimeRef,
    ) -> Option<&'a X509Ref> {
        if self.verification == X509VerifyResult::OK {
            return None;
        }

        while !has_issued(certificate, certificate) {
            self.sent.retain(|other| *other != certificate);
            let issuers: Vec<&X509Ref> =
                self.sent.iter().copied().filter(|issuer| has_issued(issuer, certificate)).collect();
            if issuers.iter().any(|issuer| self.is_root(issuer)) {
                return None;
            }
            match issuers.iter().find(|issuer| is_current(issuer, now)) {
                Some(issuer) => certificate = issuer,
                None => return issuers.first().copied(),
            }
        }
        None
    }

    /// Whether clients use their own copy of a certificate instead of the server's.
    fn is_root(&self, certificate: &X509Ref) -> bool {
        // OpenSSL examines the dates only after it has found a path to the trust store.
        let is_ca_known =
            matches!(self.verification.as_raw(), X509_V_ERR_CERT_HAS_EXPIRED | X509_V_ERR_CERT_NOT_YET_VALID);
        // Without that path, only its name distinguishes a cross-signed root from an intermediate certificate.
        has_issued(certificate, certificate)
            || !is_ca_known && common_name(certificate).is_some_and(|name| names_root(&name))
    }
}

pub(super) fn common_name(certificate: &X509Ref) -> Option<String> {
    let entry = certificate.subject_name().entries_by_nid(Nid::COMMONNAME).next()?;
    Some(String::from_utf8_lossy(entry.data().as_slice()).into_owned())
}

fn names_root(name: &str) -> bool {
    name.to_ascii_lowercase().contains("root")
}

fn has_issued(issuer: &X509Ref, certificate: &X509Ref) -> bool {
    issuer.issued(certificate) == X509VerifyResult::OK
        && issuer.public_key().and_then(|key| certificate.verify(&key)).unwrap_or(false)
}

fn is_current(certificate: &X509Ref, now: &Asn1TimeRef) -> bool {
    certificate.not_before().compare(now).is_ok_and(Ordering::is_le)
        && certificate.not_after().compare(now).is_ok_and(Ordering::is_ge)
}
