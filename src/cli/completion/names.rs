//! The names of the running daemon's objects, for shell completion.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use vrrpd_control::api::Node;
use vrrpd_control::client;

/// How long the shell may be blocked by a daemon that does not respond.
const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, Default)]
pub(super) struct Names {
    pub(super) instances: BTreeSet<String>,
    pub(super) groups: BTreeSet<String>,
    pub(super) services: BTreeSet<String>,
    /// The addresses of the real servers of each virtual server.
    pub(super) virtual_servers: BTreeMap<String, Vec<String>>,
}

impl Names {
    /// Queries the daemon at `socket`. There are no names if it is not running or does not respond in time.
    pub(super) fn fetch(socket: &Path) -> Self {
        let (sender, receiver) = mpsc::channel();
        let socket = socket.to_owned();
        drop(thread::Builder::new().spawn(move || drop(sender.send(client::status(&socket, &[])))));
        receiver
            .recv_timeout(TIMEOUT)
            .ok()
            .and_then(Result::ok)
            .map(|reply| Self::of(reply.value))
            .unwrap_or_default()
    }

    fn of(node: Node) -> Self {
        let mut names = Self::default();
        for instance in node.instances {
            names.instances.insert(instance.name);
            names.groups.extend(instance.group);
            let services = instance.takeover.into_iter().flat_map(|takeover| takeover.services);
            names.services.extend(services.map(|service| service.name));
        }
        for server in node.virtual_servers {
            let real_servers = server.real_servers.into_iter().map(|real| real.address).collect();
            names.virtual_servers.insert(server.name, real_servers);
        }
        names
    }
}
