//! The node as Prometheus reads it, under our names and under those of exporters for keepalived.
//!
//! In: all that is known of the node. Out: Prometheus's text format.
//! Never here: sockets, secrets, names that change: dashboards and alerts of others build on them.

mod balancing;
mod exposition;
mod gen2brain;
mod mehdy;
mod services;
mod vrrpd;

use std::collections::HashSet;

pub(super) use exposition::KIND;
use exposition::{Exposition, Kind};
use vrrpd_model::config::MetricNames;
use vrrpd_proto::engine::InstanceStatus;

use super::board::Board;
use super::description::DescribedInstance;

/// Addresses of one instance that have series of their own, and of all together: beyond that they are counted.
const OF_ONE: usize = 32;
const OF_ALL: usize = 16_384;

/// An instance as the file has it and as it is.
type Known<'k> = (&'k DescribedInstance, &'k InstanceStatus);

/// An address with its interface, of the instance that has it.
struct Held<'k> {
    instance: Known<'k>,
    address: &'k str,
    interface: &'k str,
    is_excluded: bool,
}

/// What is said under these names.
pub(super) fn text(board: &Board, names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    let instances: Vec<Known<'_>> = board.instances().collect();
    let (addresses, mut left_out) = addresses(&instances);
    if names.contains(&MetricNames::Vrrpd) {
        vrrpd::write(&mut out, board, &instances, &addresses);
        services::write(&mut out, board, &instances);
        let (servers, fault) = board.virtual_servers();
        left_out += balancing::write(&mut out, &servers, fault.as_deref());
        if left_out > 0 {
            let help = "Addresses and real servers that are too many to have series of their own.";
            out.single("vrrpd_metrics_left_out", Kind::Gauge, help, left_out);
        }
    }
    if names.contains(&MetricNames::Mehdy) || names.contains(&MetricNames::Gen2brain) {
        out.single("keepalived_up", Kind::Gauge, "Whether the daemon runs.", 1);
    }
    if names.contains(&MetricNames::Mehdy) {
        mehdy::write(&mut out, board, &instances, &addresses);
    }
    if names.contains(&MetricNames::Gen2brain) {
        gen2brain::write(&mut out, &instances);
    }
    out.text()
}

/// The same when nobody knows how the node is: no old state may stay.
pub(super) fn silence(names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    if names.contains(&MetricNames::Vrrpd) {
        out.single("vrrpd_up", Kind::Gauge, vrrpd::UP, 0);
    }
    if names.iter().any(|names| *names != MetricNames::Vrrpd) {
        out.single("keepalived_up", Kind::Gauge, "Whether the daemon runs.", 0);
    }
    out.text()
}

/// Those that have series, each once, and how many have none.
fn addresses<'k>(instances: &[Known<'k>]) -> (Vec<Held<'k>>, usize) {
    let (mut found, mut left_out) = (Vec::new(), 0);
    for instance in instances {
        let mut seen = HashSet::new();
        for (index, (address, interface)) in instance.0.addresses.iter().enumerate() {
            let interface = interface.as_deref().unwrap_or_default();
            if !seen.insert((address, interface)) {
                continue;
            }
            if seen.len() > OF_ONE || found.len() >= OF_ALL {
                left_out += 1;
                continue;
            }
            let is_excluded = index >= instance.0.plain_addresses;
            found.push(Held { instance: *instance, address, interface, is_excluded });
        }
    }
    (found, left_out)
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
