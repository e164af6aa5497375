//! Lints for virtual servers that are unreachable, or whose health checks detect a failure too slowly.

use std::collections::HashSet;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{Checker, RealServer, Service, VirtualServer};
use vrrpd_model::text::seconds;

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    if model.virtual_servers.is_empty() {
        return;
    }
    let vips = model.instances.iter().flat_map(|instance| instance.all_addresses());
    let held: HashSet<IpAddr> = vips.map(|address| address.prefix.address()).collect();
    for server in &model.virtual_servers {
        let mut add = |code, keyword, text| {
            found.push(Finding { code, block: "virtual_server", name: name(&server.service), keyword, text });
        };
        if let Service::Address { address, .. } = server.service
            && !held.is_empty()
            && !held.contains(&address)
        {
            let text = format!(
                "{address} is not a VIP of any instance, so this virtual server does not fail over; add \
                 it to `virtual_ipaddress`"
            );
            add("virtual-server-without-address", "virtual_server", text);
        }
        let slow = server.real_servers.iter().find_map(|real| {
            let (timeout, pause) = slowest(server, real)?;
            (timeout > pause).then_some((real, timeout, pause))
        });
        if let Some((real, timeout, pause)) = slow {
            let text = format!(
                "a health check of {} can take {}, longer than its interval of {}; lower its timeout or \
                 raise `delay_loop`",
                real.address,
                seconds(timeout),
                seconds(pause)
            );
            add("slow-real-server-check", "delay_loop", text);
        }
    }
}

/// Formats a service as it is written after `virtual_server`.
pub fn name(service: &Service) -> String {
    service.block_name()
}

/// Returns the longest configured health check timeout of a real server, with that check's interval.
fn slowest(server: &VirtualServer, real: &RealServer) -> Option<(Duration, Duration)> {
    let timeouts = real.checkers.iter().filter_map(|checker| {
        let defaults = [&real.defaults, &server.defaults];
        let general = || defaults.iter().find_map(|one| one.connect_timeout);
        let (schedule, timeout) = match checker {
            Checker::Tcp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Http(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Smtp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Dns(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Udp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Ping(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Misc(check) => (&check.schedule, check.timeout),
            Checker::File(_) | Checker::Bfd(_) => return None,
        };
        let pause = schedule.delay_loop.or_else(|| defaults.iter().find_map(|one| one.delay_loop))?;
        Some((timeout?, pause))
    });
    timeouts.max()
}
