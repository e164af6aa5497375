//! Lints for virtual servers that forward no connection, or whose health checks do not test their real servers.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{Checker, Protocol, RealServer, Service, VirtualServer};
use vrrpd_model::text::seconds;

use super::Finding;
use super::check_results::tls_mismatch;
use super::scripts::LONGEST_DETECTION;

/// The ports of common services that have no UDP variant: FTP, SSH, mail, HTTP, and databases.
const TCP_ONLY_PORTS: [u16; 11] = [21, 22, 25, 80, 143, 587, 993, 3306, 5432, 6379, 6443];

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    for server in &model.virtual_servers {
        let mut add = |code, keyword, text| {
            found.push(Finding {
                code,
                block: "virtual_server",
                name: server.service.block_name(),
                keyword,
                text,
            });
        };

        if has_only_weight_0(server) {
            let text = "every real server has weight 0, so none receives connections; raise a `weight`";
            add("no-usable-real-server", "real_server", text.to_owned());
        }
        if let Service::Address { port, .. } = server.service
            && server.protocol == Some(Protocol::Udp)
            && TCP_ONLY_PORTS.contains(&port)
            && has_http_or_tcp_check(server)
        {
            let text = format!(
                "clients of port {port} use TCP, but this virtual server is for UDP; set `protocol TCP`"
            );
            add("wrong-protocol", "protocol", text);
        }
        if let Some(text) = server.real_servers.first().and_then(wrong_scheme)
            && server.real_servers.iter().all(|real| wrong_scheme(real).is_some())
        {
            add("wrong-protocol", "real_server", text);
        }
        if let Some(text) = check_of_sibling(server) {
            add("check-of-other-host", "real_server", text);
        }
        if let Some(delay) = server.defaults.delay_loop.filter(|delay| *delay > LONGEST_DETECTION)
            && checkers(server).any(|checker| checker.connection().is_some())
        {
            let text = format!(
                "a failed real server receives connections for up to {}; lower `delay_loop`, which is in seconds",
                seconds(delay)
            );
            add("check-too-slow", "delay_loop", text);
        }
    }
}

fn checkers(server: &VirtualServer) -> impl Iterator<Item = &Checker> {
    server.real_servers.iter().flat_map(|real| real.checkers.iter())
}

fn has_http_or_tcp_check(server: &VirtualServer) -> bool {
    checkers(server).any(|checker| matches!(checker, Checker::Tcp(_) | Checker::Http(_)))
}

fn has_only_weight_0(server: &VirtualServer) -> bool {
    let sets_weight = |checker: &Checker| match checker {
        Checker::Misc(check) => check.dynamic,
        other => matches!(other, Checker::File(_)),
    };
    // With a sorry server, this is how a maintenance page is turned on.
    server.sorry_server.is_none()
        && !server.real_servers.is_empty()
        && server.real_servers.iter().all(|real| real.weight.unwrap_or(server.weight) == 0)
        && !checkers(server).any(sets_weight)
}

fn wrong_scheme(real: &RealServer) -> Option<String> {
    for checker in &real.checkers {
        if let Checker::Http(check) = checker
            && let Some(mismatch) = tls_mismatch(check.tls, check.connection.port.unwrap_or(real.port))
            // A check can expect the error page with which a server rejects plain HTTP.
            && check.urls.iter().all(|url| url.status_codes.iter().all(|(_, last)| *last < 400))
        {
            let other = if check.tls { "HTTP_GET" } else { "SSL_GET" };
            return Some(format!(
                "the health check of {} {mismatch}; use `{other}`, or correct the port",
                real.address
            ));
        }
    }
    None
}

/// Describes a real server whose checks all go to the VIP, or to another real server, as after a block was copied.
fn check_of_sibling(server: &VirtualServer) -> Option<String> {
    let mut addresses: FxHashSet<IpAddr> = server.real_servers.iter().map(|real| real.address).collect();
    if let Service::Address { address, .. } = server.service {
        addresses.insert(address);
    }

    for real in &server.real_servers {
        let other_host = |checker: &Checker| {
            // A firewall mark can direct the check to the real server.
            let connection = checker.connection().filter(|connection| connection.fwmark == 0)?;
            connection.address.filter(|address| *address != real.address && addresses.contains(address))
        };
        if let Some(other) = real.checkers.first().and_then(other_host)
            && real.checkers.iter().all(|checker| other_host(checker).is_some())
        {
            return Some(format!(
                "the health check of real server {} connects to {other}, so it does not detect that server's failure; \
                 remove its `connect_ip`",
                real.address
            ));
        }
    }
    None
}
