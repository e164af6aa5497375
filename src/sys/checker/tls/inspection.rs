//! The checks of a server's certificate that need no CA: its dates, those of its issuers, and its names.

use std::net::IpAddr;

use openssl::asn1::{Asn1Time, Asn1TimeRef};
use openssl::error::ErrorStack;
use openssl::ssl::SslRef;
use openssl::x509::{GeneralNameRef, X509Ref};
use openssl_sys::{X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH};

use super::chain::{Chain, common_name};
use super::error::{CertificateDefect, TlsError};
use super::verification::match_server;

/// Maximum number of a certificate's names in a message.
const MAX_LISTED_NAMES: usize = 4;

/// Finds the defects for which every client rejects a certificate, whichever CAs it trusts.
#[derive(Clone, Debug)]
pub(in crate::checker) struct Inspection {
    server: Option<String>,
}

impl Inspection {
    /// `server` is the host name or IP address that the certificate must have. Without it, only the dates are checked.
    pub(in crate::checker) fn new(server: Option<&str>) -> Self {
        Self { server: server.map(str::to_owned) }
    }

    pub(super) fn check(&self, connection: &SslRef) -> Result<(), TlsError> {
        let certificate = &connection.peer_certificate().ok_or(CertificateDefect::Missing)?;
        let now = Asn1Time::days_from_now(0).map_err(TlsError::setup)?;
        check_dates(certificate, &now)?;

        let chain =
            Chain::new(connection.peer_cert_chain().into_iter().flatten(), connection.verify_result());
        if let Some(issuer) = chain.outdated_issuer(certificate, &now) {
            return Err(issuer_defect(issuer, &now).into());
        }

        match &self.server {
            Some(server) => check_name(certificate, server),
            None => Ok(()),
        }
    }
}

fn check_dates(certificate: &X509Ref, now: &Asn1TimeRef) -> Result<(), TlsError> {
    let (start, end) = (certificate.not_before(), certificate.not_after());
    let malformed = |_: ErrorStack| CertificateDefect::MalformedDate;

    if end.compare(now).map_err(malformed)?.is_lt() {
        return Err(CertificateDefect::Expired(end.to_string()).into());
    }
    if start.compare(now).map_err(malformed)?.is_gt() {
        return Err(CertificateDefect::NotYetValid(start.to_string()).into());
    }
    Ok(())
}

fn issuer_defect(issuer: &X509Ref, now: &Asn1TimeRef) -> CertificateDefect {
    let name = common_name(issuer).unwrap_or_else(|| "without a name".to_owned());
    if issuer.not_before() > now {
        CertificateDefect::IssuerNotYetValid { name, start: issuer.not_before().to_string() }
    } else {
        CertificateDefect::IssuerExpired { name, end: issuer.not_after().to_string() }
    }
}

fn check_name(certificate: &X509Ref, server: &str) -> Result<(), TlsError> {
    let result = match_server(certificate, server).map_err(|_| TlsError::ServerName(server.to_owned()))?;
    // Whether a client accepts any other defect depends on its settings.
    if matches!(result.as_raw(), X509_V_ERR_HOSTNAME_MISMATCH | X509_V_ERR_IP_ADDRESS_MISMATCH) {
        return Err(CertificateDefect::OtherName {
            server: server.to_owned(),
            names: list_names(certificate),
        }
        .into());
    }
    Ok(())
}

/// Lists the certificate's host names and addresses, or else its common name.
fn list_names(certificate: &X509Ref) -> String {
    let alternatives = certificate.subject_alt_names();
    let names: Vec<String> = alternatives.iter().flatten().filter_map(name_or_address).collect();
    match names.split_at_checked(MAX_LISTED_NAMES) {
        Some((listed, others)) if !others.is_empty() => {
            format!("{} and {} more", listed.join(", "), others.len())
        }
        _ if names.is_empty() => describe_common_name(certificate),
        _ => names.join(", "),
    }
}

fn name_or_address(name: &GeneralNameRef) -> Option<String> {
    let Some(bytes) = name.ipaddress() else { return name.dnsname().map(str::to_owned) };
    let address = match <[u8; 4]>::try_from(bytes) {
        Ok(v4) => IpAddr::from(v4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(address.to_string())
}

fn describe_common_name(certificate: &X509Ref) -> String {
    match common_name(certificate) {
        Some(name) => format!("CN={name}, without a subjectAltName"),
        None => "no name at all".to_owned(),
    }
}
