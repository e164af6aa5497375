//! Tests of what an `https` probe without `ca_file` requires of the server's certificate.

use std::fs;
use std::ops::Range;

use openssl::asn1::Asn1Time;
use openssl::ec::{EcGroup, EcKey};
use openssl::hash::MessageDigest;
use openssl::nid::Nid;
use openssl::pkey::{PKey, Private};
use openssl::x509::extension::{BasicConstraints, SubjectAlternativeName};
use openssl::x509::{X509, X509Name};
use vrrpd_model::config::{Probe, TlsClient};
use vrrpd_proto::track::FailureKind;

use super::*;
use crate::checker::probe_set::test_support::{endpoint, http, probe_set};
use crate::checker::probe_set::{ProbeSet, ProbeTls};
use crate::checker::test_support::{LONG, TlsServer};

/// Validity periods, as years.
const CURRENT: Range<u32> = 2020..2200;
const PAST: Range<u32> = 2010..2020;
const FUTURE: Range<u32> = 2190..2200;

struct Identity {
    key: PKey<Private>,
    certificate: X509,
}

/// Without an issuer, the certificate is self-signed and has CA:TRUE, as with `openssl req -x509`. So has one
/// without `names`.
fn identity(common_name: &str, names: &[&str], years: Range<u32>, issuer: Option<&Identity>) -> Identity {
    let curve = EcGroup::from_curve_name(Nid::X9_62_PRIME256V1).unwrap();
    let key = PKey::from_ec_key(EcKey::generate(&curve).unwrap()).unwrap();
    certify(key, common_name, names, years, issuer)
}

/// Returns another certificate for the key and name of a CA, as after a renewal or cross-signing.
fn reissued(ca: &Identity, years: Range<u32>, issuer: &Identity) -> Identity {
    let name = ca.certificate.subject_name().entries().next().unwrap().data().as_slice();
    certify(ca.key.clone(), str::from_utf8(name).unwrap(), &[], years, Some(issuer))
}

fn certify(
    key: PKey<Private>,
    common_name: &str,
    names: &[&str],
    years: Range<u32>,
    issuer: Option<&Identity>,
) -> Identity {
    let mut subject = X509Name::builder().unwrap();
    subject.append_entry_by_nid(Nid::COMMONNAME, common_name).unwrap();
    let subject = subject.build();
    let new_year = |year| Asn1Time::from_str_x509(&format!("{year}0101000000Z")).unwrap();

    let mut builder = X509::builder().unwrap();
    builder.set_version(2).unwrap();
    builder.set_subject_name(&subject).unwrap();
    builder.set_issuer_name(issuer.map_or(&*subject, |issuer| issuer.certificate.subject_name())).unwrap();
    builder.set_not_before(&new_year(years.start)).unwrap();
    builder.set_not_after(&new_year(years.end)).unwrap();
    builder.set_pubkey(&key).unwrap();
    if issuer.is_none() || names.is_empty() {
        builder.append_extension(BasicConstraints::new().critical().ca().build().unwrap()).unwrap();
    }

    if !names.is_empty() {
        let mut alternatives = SubjectAlternativeName::new();
        for name in names {
            match name.parse::<IpAddr>() {
                Ok(_) => alternatives.ip(name),
                Err(_) => alternatives.dns(name),
            };
        }
        let extension = alternatives.build(&builder.x509v3_context(None, None)).unwrap();
        builder.append_extension(extension).unwrap();
    }

    builder.sign(issuer.map_or(&key, |issuer| &issuer.key), MessageDigest::sha256()).unwrap();
    Identity { key, certificate: builder.build() }
}

async fn serve(own: &Identity, chain: &[&Identity]) -> TlsServer {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("key"), own.key.private_key_to_pem_pkcs8().unwrap()).unwrap();
    fs::write(directory.path().join("cert"), own.certificate.to_pem().unwrap()).unwrap();
    if chain.is_empty() {
        return TlsServer::serve(directory, &[]).await;
    }
    let chain: Vec<u8> = chain.iter().flat_map(|ca| ca.certificate.to_pem().unwrap()).collect();
    fs::write(directory.path().join("chain"), chain).unwrap();
    TlsServer::serve(directory, &["-cert_chain", "chain"]).await
}

/// Returns `ok` or the error of a client probe. The same line must pass in a `vrrp_script`.
async fn run_as_client(server: &TlsServer, host: Option<&str>) -> String {
    let probes = [Probe::Http(HttpProbe {
        tls: true,
        host: host.map(str::to_owned),
        ..http(endpoint(&server.target))
    })];
    assert_eq!(probe_set(&probes).run(LONG).await, Ok(()), "{host:?}");

    let client = ProbeSet::of_client(&probes, Closing::Normal, &mut ProbeTls::default());
    let Err(failure) = client.run(LONG).await else { return "ok".to_owned() };
    assert_eq!(failure.kind(), FailureKind::Response, "{failure}");
    failure.to_string()
}

#[tokio::test]
async fn a_client_probe_checks_the_dates() {
    for (years, want) in [
        (CURRENT, "ok"),
        (PAST, "TLS: the certificate expired on Jan  1 00:00:00 2020 GMT"),
        (FUTURE, "TLS: the certificate is not valid until Jan  1 00:00:00 2190 GMT"),
    ] {
        let server = serve(&identity("a.example", &[], years, None), &[]).await;
        for host in [None, Some("a.example")] {
            let found = run_as_client(&server, host).await;
            assert!(found == want || (want != "ok" && found.contains(want)), "{host:?}: {found}");
        }
    }
}

#[tokio::test]
async fn a_client_probe_checks_the_name_only_with_host() {
    let names = ["a.example", "*.b.example", "192.0.2.1", "2001:db8::1", "c.example"];
    let issuer = identity("issuer", &[], CURRENT, None);
    for issuer in [None, Some(&issuer)] {
        let server = serve(&identity("subject.example", &names, CURRENT, issuer), &[]).await;
        assert_eq!(run_as_client(&server, None).await, "ok");
        for host in ["a.example", "A.Example.:8443", "www.b.example", "192.0.2.1:8443", "[2001:db8::1]:8443"]
        {
            assert_eq!(run_as_client(&server, Some(host)).await, "ok", "{host}");
        }

        for host in ["b.example", "x.www.b.example", "subject.example", "192.0.2.2"] {
            let want = format!(
                "not valid for {host} but for a.example, *.b.example, 192.0.2.1, 2001:db8::1 and 1 more"
            );
            let found = run_as_client(&server, Some(host)).await;
            assert!(found.contains(&want), "{found}");
        }
    }
}

#[tokio::test]
async fn the_names_of_a_certificate_are_escaped() {
    let server = serve(&identity("a\n\x1b[2J", &[], CURRENT, None), &[]).await;
    let found = run_as_client(&server, Some("b.example")).await;
    assert!(found.contains("but for CN=a") && !found.contains(char::is_control), "{found:?}");
}

#[tokio::test]
async fn a_client_probe_checks_the_dates_of_the_intermediate_certificates_that_clients_need() {
    let old_root = identity("Old Root", &[], PAST, None);
    let root = identity("New Root", &[], CURRENT, None);
    let policy = identity("Policy CA", &[], CURRENT, Some(&root));
    let issuing = identity("Issuing CA", &[], CURRENT, Some(&policy));
    let own = identity("a.example", &["a.example"], CURRENT, Some(&issuing));

    let old_issuing = reissued(&issuing, PAST, &policy);
    let early_issuing = reissued(&issuing, FUTURE, &policy);
    let old_policy = reissued(&policy, PAST, &root);
    let cross_signed = reissued(&root, PAST, &old_root);
    let circular = reissued(&policy, CURRENT, &issuing);
    let [namesake, old_namesake] =
        [CURRENT, PAST].map(|years| identity("Issuing CA", &[], years, Some(&policy)));
    let expired = "Issuing CA expired on Jan  1 00:00:00 2020 GMT";
    for (case, chain, want) in [
        ("expired issuer", &[&old_issuing][..], expired),
        ("expired issuer and root", &[&root, &policy, &old_issuing], expired),
        ("valid certificate with another key", &[&namesake, &old_issuing], expired),
        (
            "issuer from the future",
            &[&early_issuing, &policy],
            "Issuing CA is not valid until Jan  1 00:00:00 2190",
        ),
        ("expired second level", &[&issuing, &old_policy], "Policy CA expired"),
        ("valid chain", &[&issuing, &policy], "ok"),
        ("old copy", &[&old_issuing, &issuing, &policy], "ok"),
        ("unrelated certificates", &[&old_namesake, &issuing, &old_root], "ok"),
        ("cross-signed root", &[&issuing, &policy, &cross_signed, &old_root], "ok"),
        ("CAs that sign each other", &[&issuing, &circular], "ok"),
    ] {
        let found = run_as_client(&serve(&own, chain).await, None).await;
        assert!(found == want || (want != "ok" && found.contains(want)), "{case}: {found}");
    }
}

#[tokio::test]
async fn a_client_probe_ignores_an_expired_root() {
    let issuer = identity("issuer", &[], PAST, None);
    let server = serve(&identity("a.example", &["a.example"], CURRENT, Some(&issuer)), &[&issuer]).await;
    for host in [None, Some("a.example")] {
        assert_eq!(run_as_client(&server, host).await, "ok");
    }
}

#[tokio::test]
async fn the_trust_store_decides_whether_clients_need_a_cross_signed_certificate() {
    for (name, is_new_ca_trusted) in [("New Authority", true), ("New Root", false)] {
        let old_ca = identity("Old Authority", &[], CURRENT, None);
        let new_ca = identity(name, &[], CURRENT, None);
        let own = identity("a.example", &["a.example"], CURRENT, Some(&new_ca));
        let server = serve(&own, &[&reissued(&new_ca, PAST, &old_ca)]).await;

        // A lenient context takes the authorities of a CA file as an inspecting one takes those of the host.
        let store = server.directory.path().join("store");
        let trusted = if is_new_ca_trusted { new_ca } else { old_ca };
        fs::write(&store, trusted.certificate.to_pem().unwrap()).unwrap();
        let cache =
            TlsCache::lenient(TlsClient { ca: Some(store.display().to_string()), ..TlsClient::default() });

        let probe = HttpProbe { tls: true, ..http(endpoint(&server.target)) };
        let (deadline, trace) = (Deadline::after(LONG), Trace::default());
        let request = Request {
            tls: Some(&cache),
            purpose: Purpose::Client,
            closing: Closing::Normal,
            deadline,
            trace: &trace,
        };
        let result = request.fetch(&probe, probe.endpoint.host.clone()).await;
        assert_eq!(result.is_ok(), is_new_ca_trusted, "{result:?}");
    }
}
