//! The host of one node: its interfaces, its tracked objects and their failures.

use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use nix::sys::signal::{Signal, kill};
use vrrpd_test_support::command::run;
use vrrpd_test_support::namespace::{Namespace, write_sysctl};

use super::daemon::Daemon;
use super::ip::{address_commands, bring_up, ip_batch};
use super::journal::Journal;
use super::switch::Switch;
use crate::plan::{NodeFailure, Site, Tracker};
use crate::topology::{Lan, Node, is_vip};

const DROP_ADVERTS: &str =
    "table inet failure { chain input { type filter hook input priority 0; meta l4proto 112 drop; }; }";

pub(super) struct Host {
    node: Node,
    namespace: Namespace,
    /// The directory that is mounted on the daemon's `/run`.
    directory: PathBuf,
    daemon: Daemon,
}

impl Host {
    pub(super) fn new(
        node: Node,
        site: &Site,
        program: &Path,
        switch: &Switch,
        parent: &Path,
    ) -> io::Result<Self> {
        let directory = parent.join(format!("{node:?}"));
        fs::create_dir(&directory)?;
        fs::write(directory.join("flag"), "0\n")?;
        Journal::install(&directory, site.slow_states())?;

        let namespace = Namespace::named(&format!("{node:?}"));
        namespace.disable_dad();
        namespace.inside(|| {
            write_sysctl("net/ipv4/ip_default_ttl", &node.ttl().to_string());
            write_sysctl("net/ipv6/conf/default/hop_limit", &node.ttl().to_string());
            write_sysctl("net/ipv4/ip_forward", if site.has_virtual_server() { "1" } else { "0" });
        });
        let commands = ["link set lo up", "link add up0 up type veth peer name up1", "link set up1 up"];
        ip_batch(&namespace, &commands.map(String::from))?;
        for lan in Lan::ALL {
            switch.plug(&namespace, node.number(), lan);
            bring_up(&namespace, lan, node.number())?;
        }

        let mut daemon = Daemon::new(program, &directory, &namespace)?;
        daemon.configure(&site.configuration(node))?;
        Ok(Self { node, namespace, directory, daemon })
    }

    /// Whether the kernel has reported the carrier of every interface that is up.
    pub(super) fn links_are_running(&self) -> bool {
        self.namespace.inside(|| {
            let interfaces = getifaddrs().expect("the interfaces can be listed");
            interfaces
                .filter(|interface| interface.flags.contains(InterfaceFlags::IFF_UP))
                .all(|interface| interface.flags.contains(InterfaceFlags::IFF_RUNNING))
        })
    }

    pub(super) fn start(&mut self) -> io::Result<()> {
        self.daemon.start(&self.namespace)
    }

    pub(super) fn daemon(&mut self) -> &mut Daemon {
        &mut self.daemon
    }

    pub(super) fn journal(&self) -> Journal {
        Journal::read(&self.directory)
    }

    pub(super) fn fail(&mut self, failure: NodeFailure) -> io::Result<()> {
        match failure {
            NodeFailure::Tracker(Tracker::Script) => fs::write(self.directory.join("failed"), "")?,
            NodeFailure::Tracker(Tracker::File) => fs::write(self.directory.join("flag"), "1\n")?,
            NodeFailure::Tracker(Tracker::Uplink) => self.namespace.ip("link set up0 down"),
            NodeFailure::Stopped => self.daemon.stop()?,
            NodeFailure::Paused => self.signal_all(Signal::SIGSTOP),
            NodeFailure::InterfaceDown(lan) => {
                self.namespace.ip(&format!("link set {} down", lan.interface()))
            }
            NodeFailure::InterfaceDeleted(lan) => self.namespace.ip(&format!("link del {}", lan.interface())),
            NodeFailure::AddressesFlushed(lan) => {
                self.flush(&format!("dev {} scope global", lan.interface()))
            }
            NodeFailure::AdvertsDropped => self.nft(DROP_ADVERTS),
        }
        Ok(())
    }

    pub(super) fn repair(&mut self, failure: NodeFailure, switch: &Switch) -> io::Result<()> {
        let number = self.node.number();
        match failure {
            NodeFailure::Tracker(Tracker::Script) => fs::remove_file(self.directory.join("failed"))?,
            NodeFailure::Tracker(Tracker::File) => fs::write(self.directory.join("flag"), "0\n")?,
            NodeFailure::Tracker(Tracker::Uplink) => self.namespace.ip("link set up0 up"),
            NodeFailure::Stopped => self.start()?,
            NodeFailure::Paused => self.signal_all(Signal::SIGCONT),
            NodeFailure::InterfaceDown(lan) => bring_up(&self.namespace, lan, number)?,
            NodeFailure::InterfaceDeleted(lan) => {
                switch.plug(&self.namespace, number, lan);
                bring_up(&self.namespace, lan, number)?;
            }
            NodeFailure::AddressesFlushed(lan) => {
                ip_batch(&self.namespace, &address_commands(lan, number, &lan.interface()))?;
            }
            NodeFailure::AdvertsDropped => self.nft("delete table inet failure"),
        }
        Ok(())
    }

    /// Deletes the addresses that match a selector of `ip address flush`.
    pub(super) fn flush(&self, selector: &str) {
        // By default, ip would repeat the deletion if the daemon restores a VIP quickly. After a single round, it
        // reports an incomplete flush, so its exit status is meaningless.
        self.namespace.output(&format!("ip -loops 1 address flush {selector}"));
    }

    /// Returns the VIPs and virtual routes in the host's kernel.
    pub(super) fn resources(&self) -> Vec<String> {
        let mut resources = Vec::new();
        for address in self.namespace.addresses() {
            if let Some((address, _prefix_length)) = address.split_once('/')
                && address.parse().is_ok_and(is_vip)
            {
                resources.push(address.to_owned());
            }
        }
        for route in self.namespace.ip_output("route show table all").lines() {
            if let Some((route, _interface)) = route.split_once(" dev ")
                && route.contains(" via ")
            {
                resources.push(route.to_owned());
            }
        }
        resources
    }

    fn nft(&self, command: &str) {
        self.namespace.inside(|| run("nft", &[command]));
    }

    fn signal_all(&self, signal: Signal) {
        for pid in self.namespace.processes() {
            let _already_gone = kill(pid, signal);
        }
    }
}
