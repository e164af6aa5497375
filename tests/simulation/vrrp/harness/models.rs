//! Parsed configurations (`Model`) of nodes with services, a lease or fencing, built from text.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_config::{Level, Request, read};
use vrrpd_model::config::{
    FenceAction, FenceNode, Fences, LeaseStore, Model, Preemption, StoreAccess, StoreLoss, VrrpTakeover,
};

use super::conf::secs;

const TTL: Duration = secs(6);
const NODES: [&str; 3] = ["node0", "node1", "node2"];

/// Two services: `fs` starts before the VIP is added, and `app` after it.
pub(crate) const SERVICES: &str = "
vrrp_service fs {
 agent /agent
 start_timeout 3
 stop_timeout 3
 interval 5
}
vrrp_service app {
 agent /agent
 start_timeout 3
 stop_timeout 3
 interval 5
}
vrrp_takeover VI {
 services {
  fs
  address
  app
 }
}
";

pub(crate) fn model(text: &str) -> Model {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    std::fs::write(&file, text).unwrap();
    let reading = read(&Request {
        file: &file,
        config_id: "",
        has_explicit_id: false,
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: true,
        namespace: None,
    });
    let problems: Vec<String> = reading.problems.iter().map(ToString::to_string).collect();
    reading.for_start().map_err(|_| problems).unwrap()
}

/// Returns a `vrrp_instance` block with one VIP and the extra lines `more`.
pub(crate) fn instance(name: &str, vrid: u8, interface: &str, priority: u8, more: &str) -> String {
    format!(
        "vrrp_instance {name} {{\n interface {interface}\n virtual_router_id {vrid}\n priority {priority}\n \
         advert_int 1\n virtual_ipaddress {{\n 192.0.2.{vrid}/24\n }}\n{more}\n}}\n"
    )
}

pub(crate) fn address(vrid: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, vrid])
}

pub(crate) fn leased(priority: u8, lines: &str) -> Model {
    leased_with(StoreLoss::Release, priority, lines)
}

pub(crate) fn leased_with(on_loss: StoreLoss, priority: u8, lines: &str) -> Model {
    let lines = format!(" state BACKUP\n nopreempt\n{lines}");
    let mut model = model(&instance("VI", 51, "eth0", priority, &lines));
    let servers = vec!["192.0.2.1:2379".parse().unwrap()];
    let store = LeaseStore { servers, hosts: Vec::new(), ttl: TTL, on_loss, access: StoreAccess::default() };
    model.takeovers.push(VrrpTakeover {
        name: "VI".to_owned(),
        members: vec!["VI".to_owned()],
        above: Vec::new(),
        below: Vec::new(),
        fail_limit: 3,
        fail_time: secs(600),
        lease: Some(Arc::new(store)),
        fence: None,
    });
    model
}

/// Returns a configuration with two instances in a sync group that requires an etcd lease.
pub(crate) fn grouped(priority: u8) -> Model {
    let lines = " state BACKUP\n nopreempt\n";
    let both = instance("VI", 51, "eth0", priority, lines) + &instance("VJ", 52, "eth0", priority, lines);
    let mut model = model(&(both + "vrrp_sync_group G {\n group {\n VI\n VJ\n }\n}\n"));
    let alone = leased(priority, "").takeovers.remove(0);
    let members = vec!["VI".to_owned(), "VJ".to_owned()];
    model.takeovers.push(VrrpTakeover { name: "G".to_owned(), members, ..alone });
    model
}

/// Returns `model` without `nopreempt`.
pub(crate) fn preempting(mut model: Model) -> Model {
    model.instances.iter_mut().for_each(|one| Arc::make_mut(one).preemption = Preemption::Immediate);
    model
}

/// Returns the configuration of node `own` with services, a lease, and a fence device for every node.
pub(crate) fn fenced(own: usize, priority: u8) -> Model {
    let mut fenced = leased(priority, "");
    let services = model(&(instance("VI", 51, "eth0", priority, "") + SERVICES)).takeovers.remove(0);
    let node = |name: &str| {
        Arc::new(FenceNode {
            name: name.to_owned(),
            agent: "/agent".to_owned(),
            action: if name == "node1" { FenceAction::Off } else { FenceAction::Reboot },
            params: Vec::new(),
            timeout: secs(10),
        })
    };
    let fences = Fences { own: NODES[own].to_owned(), nodes: NODES.map(node).into() };
    let takeover = &mut fenced.takeovers[0];
    takeover.above = services.above;
    takeover.below = services.below;
    takeover.fence = Some(Arc::new(fences));
    fenced
}
