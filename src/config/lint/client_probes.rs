//! Lints for the `client_probe` lines of a `vrrp_instance`.

use rustc_hash::FxHashMap;
use vrrpd_model::config::{ExchangeProbe, InstanceVip, Model, Probe, ProbeHost, VipIndex, VrrpInstance};

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    if model.client_probes.is_empty() {
        return;
    }
    let traffic = model.balanced_traffic(&[]);
    let vips = VipIndex::new(model);
    let instances: FxHashMap<&str, &VrrpInstance> =
        model.instances.iter().map(|instance| (instance.name.as_str(), &**instance)).collect();

    for client_probe in &model.client_probes {
        let name = &client_probe.instance;
        let Some(instance) = instances.get(name.as_str()) else { continue };
        let mut add = |code, text| {
            let name = name.clone();
            found.push(Finding { code, block: "vrrp_instance", name, keyword: "client_probe", text });
        };

        for probe in &client_probe.probes {
            if let Some(InstanceVip { vip, instance: other }) = vips.foreign_vip(name, probe) {
                let text = format!(
                    "`{probe}` probes {vip}, which is not a VIP of `{name}` but of `{other}`, so vrrpd does not run \
                     it; probe a VIP of `{name}`"
                );
                add("client-probe-of-other-vip", text);
            } else if let Some(host) = other_host(probe, instance) {
                let text = format!(
                    "`{probe}` probes {host}, which is not a VIP of `{name}`, so its result does not show whether \
                     clients are served; probe the VIP"
                );
                add("client-probe-not-of-vip", text);
            }
            if let Some(harm) = harm_of(probe) {
                add("client-probe-locks-out", format!("`{probe}` {harm}"));
            }
        }
        if let Some(endpoint) = client_probe.balanced_destination(model, &traffic) {
            let text = format!(
                "the client probe of `{name}` never runs, because this node's own virtual server for {endpoint} would \
                 take its connection; remove the line, or probe a port that has no virtual server"
            );
            add("client-probe-of-virtual-server", text);
        }
    }
}

/// Describes how the server on a well-known port punishes a client that connects without logging in.
fn harm_of(probe: &Probe) -> Option<&'static str> {
    const SSH: u16 = 22;
    const MYSQL: u16 = 3306;
    let (Probe::Tcp(endpoint) | Probe::Exchange(ExchangeProbe { endpoint, send: None, .. })) = probe else {
        return None;
    };
    match endpoint.port {
        SSH => Some(
            "makes sshd log every run, and fail2ban can then ban this node; probe the service that clients use, or use \
             `ping`",
        ),
        MYSQL => Some(
            "counts as a failed handshake in MySQL and MariaDB, which then block this node's address, also for \
             replication; set `skip_name_resolve` on the servers, or probe an HTTP health check",
        ),
        _ => None,
    }
}

/// Returns a destination of `probe` that is not a VIP of `instance`.
fn other_host<'p>(probe: &'p Probe, instance: &VrrpInstance) -> Option<&'p ProbeHost> {
    let is_vip =
        |host: &ProbeHost| instance.all_addresses().any(|vip| host.addresses() == [vip.prefix.address()]);
    probe.hosts().iter().find(|host| !is_vip(host))
}
