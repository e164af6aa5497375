//! Starts and controls the daemons, services and clients of a lab.

use std::io;
use std::process::Command;
use std::sync::Arc;

use nix::sys::signal::{Signal, kill};
use vrrpd_test_support::lan::Daemon;

use super::check::{self, Check};
use super::client::{Client, sleep_until};
use super::configuration::Configuration;
use super::scenario::Scenario;
use super::service::Service;
use crate::pair::Node;
use crate::pair::lab::Lab;
use crate::pair::timeline::Timeline;

pub(super) struct Cluster<'a> {
    lab: &'a Lab,
    scenario: Scenario,
    check: Check,
    members: [Member<'a>; 2],
    clients: Vec<Arc<Client>>,
}

struct Member<'a> {
    timeline: Timeline<'a>,
    service: Option<Service>,
    daemon: Option<Daemon<'a>>,
}

impl<'a> Member<'a> {
    fn new(lab: &'a Lab, node: Node) -> io::Result<Self> {
        Ok(Self {
            timeline: Timeline::start(lab, node)?,
            service: Some(Service::start(lab, node)?),
            daemon: None,
        })
    }
}

impl<'a> Cluster<'a> {
    pub(super) fn new(lab: &'a Lab, scenario: Scenario) -> io::Result<Self> {
        let members = [Member::new(lab, Node::Master)?, Member::new(lab, Node::Backup)?];
        Ok(Self { lab, scenario, check: Check::install(lab)?, members, clients: Vec::new() })
    }

    /// Returns when the master replies to the clients and the backup is ready to take over.
    pub(super) fn start(&mut self) -> io::Result<()> {
        self.start_daemon(Node::Master)?;
        if self.scenario.event().check_weight().is_some() {
            self.align_adverts_with_check()?;
        }
        self.timeline_mut(Node::Master).wait_for_takeover()?;

        self.start_daemon(Node::Backup)?;
        let [master, backup] = &mut self.members;
        master.timeline.wait_for_backup(backup.daemon.as_ref().expect("the backup has been started"))?;
        for &vip in self.lab.vips() {
            self.clients.push(Client::start(self.lab.client(), vip)?);
        }
        self.wait_for_sole_holder(Node::Master)
    }

    /// Makes the master send its adverts halfway between two health checks.
    fn align_adverts_with_check(&self) -> io::Result<()> {
        // The daemon's startup delays the first run.
        self.check.next_success()?;
        let checked = self.check.next_success()?;
        // The first advert follows the gate by three intervals and the skew time (RFC 9568 §6.1).
        let priority = u32::from(self.scenario.priority(Node::Master));
        let skew = self.scenario.advert_interval() * (256 - priority) / 256;
        sleep_until(checked + check::INTERVAL / 2 - skew);
        self.check.open_gate()
    }

    /// Waits until only `node` holds the VIPs, and it replies to the clients.
    pub(super) fn wait_for_sole_holder(&mut self, node: Node) -> io::Result<()> {
        self.timeline_mut(node).wait_for_takeover()?;
        self.timeline_mut(node.peer()).wait_for_release()?;
        self.wait_for_replies(node)
    }

    pub(super) fn wait_for_replies(&self, node: Node) -> io::Result<()> {
        self.clients.iter().try_for_each(|client| client.wait_for_replies(node))
    }

    pub(super) fn start_daemon(&mut self, node: Node) -> io::Result<()> {
        let program = self.scenario.program(node).path()?;
        let configuration = Configuration::new(self.lab, self.scenario, node).text();
        let daemon = &mut self.members[node as usize].daemon;
        // Dropping the previous daemon kills every process on its host, so that must come first.
        *daemon = None;
        *daemon = Some(Daemon::start(self.lab.host(node), &program, self.lab.directory(), &configuration)?);
        Ok(())
    }

    pub(super) fn stop_master(&mut self) -> io::Result<()> {
        self.daemon(Node::Master).finish()
    }

    pub(super) fn power_off_master(&mut self) -> io::Result<()> {
        // Disconnecting takes milliseconds, in which the daemon must not send another advert.
        self.signal_master(Signal::SIGSTOP)?;
        self.lab.connect_master(false)?;
        let killed = self.daemon(Node::Master).kill();
        self.timeline_mut(Node::Master).record_power_loss(killed);
        Ok(())
    }

    /// Sends a signal to every process of the master's daemon.
    pub(super) fn signal_master(&self, signal: Signal) -> io::Result<()> {
        for pid in self.lab.host(Node::Master).processes() {
            kill(pid, signal)?;
        }
        Ok(())
    }

    /// Runs a subcommand of vrrpd on the master.
    pub(super) fn run_on_master(&mut self, arguments: &[&str]) -> io::Result<()> {
        let mut command = Command::new(self.scenario.program(Node::Master).path()?);
        command.arg("-r").arg(self.daemon(Node::Master).vrrp_pid_file()).args(arguments);
        crate::run(command.env("STATE_DIRECTORY", self.lab.directory()))
    }

    pub(super) fn kill_service(&mut self, node: Node) {
        self.members[node as usize].service = None;
    }

    pub(super) fn check(&self) -> &Check {
        &self.check
    }

    pub(super) fn clients(&self) -> &[Arc<Client>] {
        &self.clients
    }

    pub(super) fn timeline(&self, node: Node) -> &Timeline<'a> {
        &self.members[node as usize].timeline
    }

    pub(super) fn timeline_mut(&mut self, node: Node) -> &mut Timeline<'a> {
        &mut self.members[node as usize].timeline
    }

    pub(super) fn logs(&self) -> String {
        let mut logs = String::new();
        for node in Node::ALL {
            if let Some(daemon) = &self.members[node as usize].daemon {
                logs += &format!("log of {node:?}:\n{}", daemon.log());
            }
        }
        logs
    }

    fn daemon(&mut self, node: Node) -> &mut Daemon<'a> {
        self.members[node as usize].daemon.as_mut().expect("the cluster has been started")
    }
}
