//! Each kind of probe against a server that answers, and then refuses, stays silent, answers wrongly or never
//! stops answering.

use super::scenario::{Address, Case, run};
use super::servers::{Fault, Service};
use crate::harness::known_differences::fails_in_keepalived;

const REFUSED: &str = "failed: connection refused";
const SILENT: &str = "failed: timed out (no answer in 1 s)";

#[test]
fn a_tcp_probe_moves_the_vip_only_if_the_connection_is_not_accepted() {
    fails_in_keepalived("a_tcp_probe_moves_the_vip_only_if_the_connection_is_not_accepted", || {
        let case = |fault| Case::new("tcp SERVER:80", fault);
        let cases = [
            case(Fault::Refuses).fails(REFUSED),
            case(Fault::Drops).fails(SILENT),
            case(Fault::Silent),
            case(Fault::Garbage),
            case(Fault::Endless),
            case(Fault::Refuses).at(Address::Ipv6).fails(REFUSED),
        ];
        run(Service::Http, &cases);
    });
}

#[test]
fn an_http_probe_moves_the_vip_and_why_names_the_cause() {
    fails_in_keepalived("an_http_probe_moves_the_vip_and_why_names_the_cause", || {
        let case = |fault| Case::new("http://SERVER/health", fault);
        let with_text = |fault| Case::new("http://SERVER/health contains ready", fault);
        let cases = [
            case(Fault::Refuses).fails(REFUSED),
            case(Fault::Silent).fails(SILENT),
            case(Fault::Wrong).fails("/health returned 503"),
            case(Fault::Garbage).fails(r"failed: the response is not HTTP: `\u{1b}[2J"),
            case(Fault::Trickles).fails("failed: timed out (no end of the header in 1 s)"),
            case(Fault::Endless),
            with_text(Fault::Endless).fails("the first 64 KiB do not contain the expected text"),
            with_text(Fault::Wrong).at(Address::Ipv6).fails("returned 503"),
            Case::new("http://[ADDRESS%eth0]/", Fault::Wrong).at(Address::LinkLocal).fails("returned 503"),
        ];
        run(Service::Http, &cases);
    });
}

#[test]
fn an_https_probe_moves_the_vip_and_why_names_the_cause() {
    fails_in_keepalived("an_https_probe_moves_the_vip_and_why_names_the_cause", || {
        let case = |fault| Case::new("https://SERVER/ host a.example ca_file CERTIFICATE", fault);
        let cases = [
            case(Fault::Refuses).fails(REFUSED),
            case(Fault::Silent).fails("failed: timed out (no TLS in 1 s)"),
            case(Fault::Wrong).fails("failed: TLS: certificate verification failed"),
            case(Fault::Garbage).fails("failed: TLS: "),
            case(Fault::Trickles).fails("failed: timed out (no TLS in 1 s)"),
            Case::new("https://SERVER/", Fault::Wrong),
        ];
        run(Service::Https, &cases);
    });
}

#[test]
fn a_dns_probe_moves_the_vip_and_why_names_the_cause() {
    fails_in_keepalived("a_dns_probe_moves_the_vip_and_why_names_the_cause", || {
        let case = |fault| Case::new("dns SERVER a.example A", fault);
        let cases = [
            case(Fault::Refuses).fails(REFUSED),
            case(Fault::Silent).fails(SILENT),
            case(Fault::Wrong).fails("failed: answered with SERVFAIL"),
            case(Fault::Endless).fails(SILENT),
            case(Fault::Refuses).at(Address::Ipv6).fails(REFUSED),
        ];
        run(Service::Dns, &cases);
    });
}

#[test]
fn a_ping_probe_moves_the_vip_and_why_names_the_cause() {
    fails_in_keepalived("a_ping_probe_moves_the_vip_and_why_names_the_cause", || {
        let case = |fault| Case::new("ping ADDRESS", fault);
        let cases = [
            case(Fault::Refuses).fails(REFUSED),
            case(Fault::Drops).fails(SILENT),
            case(Fault::Wrong).fails(SILENT),
            case(Fault::Endless).fails(SILENT),
            Case::new("ping ADDRESS 10.0.0.3", Fault::Drops),
            case(Fault::Wrong).at(Address::Ipv6).fails(SILENT),
            Case::new("ping ADDRESS dev eth0", Fault::Drops).at(Address::LinkLocal).fails(SILENT),
        ];
        run(Service::Echo, &cases);
    });
}
