//! Hosts on a switch whose ports can lose their carrier or be isolated.

use std::io;

use rtnetlink::{LinkBridge, LinkUnspec};

use super::host::{Host, index_of, new_hosts};
use crate::command::ip;

const BRIDGE: &str = "switch";

/// A Linux bridge in its own network namespace.
pub struct Switch(Host);

/// Creates hosts that are connected to one switch. The process must still be single-threaded.
pub fn hosts_on_a_switch<const HOSTS: usize>() -> io::Result<([Host; HOSTS], Switch)> {
    let (hosts, switch) = (new_hosts()?, Switch(Host::new(0)?));
    switch.0.configure(async |netlink| {
        netlink.link().add(LinkBridge::new(BRIDGE).up().build()).execute().await
    })?;
    for host in &hosts {
        host.plug(&port(host), &switch.0)?;
        switch.connect(host, true)?;
        switch.0.set_link(&port(host), true)?;
        host.bring_up()?;
    }
    Ok((hosts, switch))
}

impl Switch {
    /// Calls `work` in the namespace of the switch, with the name of the host's port.
    pub fn on_port(&self, host: &Host, work: impl FnOnce(&str) -> io::Result<()> + Send) -> io::Result<()> {
        let port = port(host);
        self.0.inside(|| work(&port))
    }

    /// Sets the carrier of the host's interface. The other hosts are not affected.
    pub fn set_carrier(&self, host: &Host, up: bool) -> io::Result<()> {
        self.0.set_link(&port(host), up)?;
        // Linux can defer the change for a second after one in any other namespace. A query of the port applies it.
        self.on_port(host, |port| {
            ip(&format!("link show {port}"));
            Ok(())
        })
    }

    /// Connects the host's port to the bridge or isolates it. The host keeps its carrier either way.
    pub fn connect(&self, host: &Host, connected: bool) -> io::Result<()> {
        self.0.configure(async |netlink| {
            let bridge = if connected { index_of(BRIDGE) } else { 0 };
            let port = LinkUnspec::new_with_index(index_of(&port(host))).controller(bridge).build();
            netlink.link().set(port).execute().await
        })
    }
}

fn port(host: &Host) -> String {
    format!("port{}", host.number())
}
