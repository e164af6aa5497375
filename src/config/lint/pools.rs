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

        if let Some(text) = lacking_weight(server) {
            add("no-usable-real-server", "quorum", text);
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
        if let Some(text) = server.real_servers.iter().find_map(wrong_scheme) {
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

/// Describes a virtual server whose real servers cannot reach the quorum even if all are up.
fn lacking_weight(server: &VirtualServer) -> Option<String> {
    let sets_weight = |checker: &Checker| match checker {
        Checker::Misc(check) => check.dynamic,
        other => matches!(other, Checker::File(_)),
    };
    if server.real_servers.is_empty() || checkers(server).any(sets_weight) {
        return None;
    }

    let weights = server.real_servers.iter().map(|real| u64::from(real.weight.unwrap_or(server.weight)));
    let total: u64 = weights.sum();
    let needed = u64::from(server.quorum) + u64::from(server.hysteresis);
    if total == 0 {
        // With a sorry server, this is how a maintenance page is turned on.
        let text = "every real server has weight 0, so none receives connections; raise a `weight`";
        return server.sorry_server.is_none().then(|| text.to_owned());
    }
    (total < needed).then(|| {
        format!("the real servers have a total weight of {total}, but the quorum needs {needed}; lower `quorum` or `hysteresis`")
    })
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

/// Describes a real server whose checks all go to another real server, as after a block was copied.
fn check_of_sibling(server: &VirtualServer) -> Option<String> {
    let addresses: FxHashSet<IpAddr> = server.real_servers.iter().map(|real| real.address).collect();
    for real in &server.real_servers {
        let sibling = |checker: &Checker| {
            checker
                .connection()?
                .address
                .filter(|address| *address != real.address && addresses.contains(address))
        };
        if let Some(other) = real.checkers.first().and_then(sibling)
            && real.checkers.iter().all(|checker| sibling(checker).is_some())
        {
            return Some(format!(
                "the health check of {} connects to {other}, which is another real server; remove its `connect_ip`",
                real.address
            ));
        }
    }
    None
}
