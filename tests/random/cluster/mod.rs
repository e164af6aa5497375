//! Builds a cluster in network namespaces, and performs the actions of a plan on it.

mod daemon;
mod host;
mod ip;
mod journal;
mod listener;
mod real_server;
mod recorder;
mod switch;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{io, thread};

use host::Host;
use real_server::RealServer;
pub(crate) use recorder::record;
use switch::Switch;

use crate::client::Client;
use crate::clock::{now, wait_until};
use crate::plan::{Action, Failure, NodeFailure, Site};
use crate::topology::{Node, Server};

const LINK_TIMEOUT: Duration = Duration::from_secs(20);
/// The nodes start this far apart, so that chance does not decide the first election under `nopreempt`.
const START_SPACING: Duration = Duration::from_millis(700);
/// The time for which the nodes have different configurations during a rolling reload.
const RELOAD_SPACING: Duration = Duration::from_millis(400);

struct Cluster {
    site: Site,
    failures: Vec<Failure>,
    hosts: BTreeMap<Node, Host>,
    real_servers: BTreeMap<Server, RealServer>,
    client: Client,
    switch: Switch,
}

impl Cluster {
    fn new(site: &Site, programs: &BTreeMap<Node, PathBuf>, directory: &Path) -> io::Result<Self> {
        let switch = Switch::new()?;
        let mut hosts = BTreeMap::new();
        for (&node, program) in programs {
            hosts.insert(node, Host::new(node, site, program, &switch, directory)?);
        }
        let mut real_servers = BTreeMap::new();
        if let Some(forwarding) = site.forwarding() {
            for server in Server::ALL {
                real_servers.insert(server, RealServer::start(server, forwarding, &switch)?);
            }
        }
        if !wait_until(LINK_TIMEOUT, || hosts.values().all(Host::links_are_running)) {
            return Err(io::Error::other(format!("an interface has no carrier after {LINK_TIMEOUT:?}")));
        }

        let client = switch.start_client(site.has_virtual_server());
        Ok(Self { site: site.clone(), failures: Vec::new(), hosts, real_servers, client, switch })
    }

    fn perform(&mut self, action: &Action) -> io::Result<()> {
        match action {
            Action::StartAll => {
                self.update_client();
                for host in self.hosts.values_mut() {
                    host.start()?;
                    thread::sleep(START_SPACING);
                }
            }
            Action::Fail(failure) => self.set_failure(*failure, true)?,
            Action::Repair(failure) => self.set_failure(*failure, false)?,
            Action::FailFor(failure, duration) => {
                self.set_failure(*failure, true)?;
                thread::sleep(*duration);
                self.annotate_logs("repair")?;
                self.set_failure(*failure, false)?;
            }
            Action::DeleteVip(vip) => {
                // The holders are listed first, because another node may take over before its turn.
                let holds_vip = |host: &&Host| host.resources().contains(&vip.to_string());
                let holders: Vec<&Host> = self.hosts.values().filter(holds_vip).collect();
                for host in holders {
                    host.flush(&format!("to {vip}"));
                }
            }
            Action::Reload(edit, nodes) => {
                self.site.apply(*edit);
                self.update_client();
                for node in nodes {
                    let host = self.hosts.get_mut(node).expect("the site has this node");
                    host.daemon().configure(&self.site.configuration(*node))?;
                    thread::sleep(RELOAD_SPACING);
                }
            }
        }
        Ok(())
    }

    fn set_failure(&mut self, failure: Failure, is_present: bool) -> io::Result<()> {
        // `--events` can select a repair without its failure, or the same failure twice.
        if self.failures.contains(&failure) == is_present {
            return Ok(());
        }
        if is_present {
            self.failures.push(failure);
        } else {
            self.failures.retain(|other| *other != failure);
        }

        match failure {
            Failure::Network(_) => self.switch.apply(self.site.nodes(), &self.failures),
            Failure::Server(server, _) => {
                let real_server = self.real_servers.get_mut(&server).expect("the site has real servers");
                real_server.apply(&self.failures, &self.switch)
            }
            Failure::Node(node, failure) => {
                let host = self.hosts.get_mut(&node).expect("the site has this node");
                if is_present {
                    return host.fail(failure);
                }
                host.repair(failure, &self.switch)?;
                if let NodeFailure::InterfaceDeleted(_) = failure {
                    // The failures of the network also apply to the new port.
                    self.switch.apply(self.site.nodes(), &self.failures)?;
                }
                Ok(())
            }
        }
    }

    fn update_client(&self) {
        self.client.set_vips(self.site.instances().iter().flat_map(|instance| instance.vips()).collect());
    }

    fn annotate_logs(&mut self, text: &str) -> io::Result<()> {
        let text = format!("{:.2} {text}", now().as_secs_f64());
        self.hosts.values_mut().try_for_each(|host| host.daemon().annotate_log(&text))
    }
}
