//! Finds instances whose `interface` is the port of a bridge, bond or team.
//!
//! The kernel passes the packets of a port to that interface, so a socket on the port receives no adverts.

use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::{Observation, Port, PortKind};
use super::report::Finding;
use super::target::Target;

pub(super) fn finding(
    target: &Target<'_>,
    observation: &Observation,
    interfaces: &Interfaces,
) -> Option<Finding> {
    let index = target.endpoint.interface?;
    let port = observation.ports.get(&index)?;
    let name_of = |index: IfIndex| Some(&interfaces.by_index(index)?.name);

    let message = format!(
        "{} is a port of {}, so the instance receives no adverts on it",
        name_of(index)?,
        describe(port.kind, name_of(port.controller)?.as_str())
    );
    let top = topmost(*port, observation);
    let remedy = if top.kind == PortKind::OpenVswitch {
        "set `interface` to the internal port that has this node's address, and reload".to_owned()
    } else {
        format!(
            "set `interface {}`, or the VLAN on it that has this node's address, change any `dev {}` likewise, and reload",
            name_of(top.controller)?,
            name_of(index)?
        )
    };
    Some(Finding { notes: vec![remedy], ..Finding::new(Code::InterfaceIsPort, message) })
}

/// Follows a port whose controller is a port too, as with a bond in a bridge. The kernel allows no cycle.
fn topmost(mut port: Port, observation: &Observation) -> Port {
    while let Some(next) = observation.ports.get(&port.controller) {
        port = *next;
    }
    port
}

fn describe(kind: PortKind, controller: &str) -> String {
    match kind {
        PortKind::Bridge => format!("the bridge {controller}"),
        PortKind::Bond => format!("the bond {controller}"),
        // The controller is the datapath `ovs-system`, and not the bridge.
        PortKind::OpenVswitch => "an Open vSwitch bridge".to_owned(),
        PortKind::Other => controller.to_owned(),
    }
}
