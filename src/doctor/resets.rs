//! Finds a firewall that keeps a new master from resetting the connections of a dead one.

use std::collections::BTreeSet;

use vrrpd_model::config::Model;

use super::code::Code;
use super::observation::{Observation, SegmentTests};
use super::plan::Endpoint;
use super::report::Finding;
use super::services::Services;
use super::shell::{SAVE_SYSCTL, Shell};
use super::target::Target;

const LOOSE: &str = "net.netfilter.nf_conntrack_tcp_loose";

pub(super) fn endpoints<'a>(model: &Model, targets: impl Iterator<Item = &'a Target<'a>>) -> Vec<Endpoint> {
    let resetting =
        targets.filter(|target| target.settings.reset_connections && !model.global.nodes.is_empty());
    Vec::from_iter(resetting.map(|target| target.endpoint.clone()).collect::<BTreeSet<_>>())
}

pub(super) fn finding(
    target: &Target<'_>,
    observation: &Observation,
    services: &Services<'_>,
    shell: Shell<'_>,
) -> Option<Finding> {
    let by_port =
        observation.reset_tests.get(&target.endpoint).filter(|_| target.settings.reset_connections)?;
    let mut tests: Vec<&SegmentTests> =
        services.tcp_ports(target).iter().filter_map(|port| by_port.get(port)).collect();
    if tests.is_empty() {
        // The service may not run on this node yet.
        tests.extend(by_port.values());
    }

    let admitted: Vec<_> = tests.iter().filter(|test| test.admits_syn).collect();
    // A rule for the VIP alone admits no test packet.
    let drops_acks = if admitted.is_empty() {
        observation.tracks_only_from_syn
    } else {
        admitted.iter().any(|test| !test.admits_ack)
    };
    let drops_tickles = tests.iter().any(|test| !test.passes_tickles);

    let effect = "so the waiting clients of a dead master may never get their resets";
    let (message, repair) = if drops_acks && observation.tracks_only_from_syn {
        let mut finding =
            Finding::new(Code::ResetsBlocked, format!("{LOOSE} is 0 behind a stateful firewall, {effect}"));
        finding.notes.push(SAVE_SYSCTL.to_owned());
        finding.commands.extend(shell.sysctl(&[format!("{LOOSE}=1")]));
        return Some(finding);
    } else if drops_acks {
        (
            format!("the firewall drops an incoming TCP segment that is new but no SYN, {effect}"),
            "accept the service's port ahead of the input rule that requires a SYN",
        )
    } else if drops_tickles {
        (
            format!("the firewall drops an outgoing TCP segment of an unknown connection, {effect}"),
            "accept the service's port as the source port, ahead of the output rules that drop invalid or new packets",
        )
    } else {
        return None;
    };
    Some(Finding { notes: vec![repair.to_owned()], ..Finding::new(Code::ResetsBlocked, message) })
}
