//! Starts and controls the daemons and proxies of both nodes, as an operator would.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use nix::unistd::Pid;
use vrrpd_test_support::lan::Daemon;

use super::backend;
use super::configuration::TrackedFile;
use super::haproxy::Haproxy;
use super::topology::Topology;
use crate::pair::lab::Lab;
use crate::pair::timeline::Timeline;
use crate::pair::{Node, Program};

/// The daemon that both nodes run, and its configuration.
pub(super) trait Deployment {
    fn program(&self) -> Program;

    /// Returns the configuration of `node`, whose files are in `directory`.
    fn configuration(&self, lab: &Lab, node: Node, directory: &Path) -> String;
}

pub(super) struct Cluster<'a> {
    topology: &'a Topology,
    deployment: Box<dyn Deployment>,
    members: [Member<'a>; 2],
    /// The logs of the daemons that have been stopped. A new daemon overwrites the file.
    earlier_logs: String,
}

#[derive(Default)]
struct Member<'a> {
    haproxy: Option<Haproxy>,
    daemon: Option<Daemon<'a>>,
    /// Dropping a daemon kills every process on its host, so a stopped one is kept while HAProxy must run.
    stopped_daemon: Option<Daemon<'a>>,
}

impl<'a> Cluster<'a> {
    /// Starts the web servers and HAProxy on both nodes, but no daemon.
    pub(super) fn new(topology: &'a Topology, deployment: impl Deployment + 'static) -> io::Result<Self> {
        let deployment = Box::new(deployment);
        let mut cluster =
            Self { topology, deployment, members: Default::default(), earlier_logs: String::new() };
        for node in Node::ALL {
            let directory = cluster.directory(node);
            fs::create_dir(&directory)?;
            for file in TrackedFile::ALL {
                fs::write(file.path(&directory), "0")?;
            }
            topology.inside_server(node, backend::start)?;
            cluster.start_haproxy(node)?;
        }
        Ok(cluster)
    }

    /// Starts the master's daemon, and waits until it holds the VIPs.
    pub(super) fn start_master(&mut self) -> io::Result<()> {
        self.start_as_master(Node::Master)
    }

    /// The same for any node that will win the election.
    pub(super) fn start_as_master(&mut self, node: Node) -> io::Result<()> {
        // A timeline captures every frame, so it is dropped before the traffic starts.
        let mut timeline = Timeline::start(self.topology.lab(), node)?;
        self.start_daemon(node)?;
        timeline.wait_for_takeover()
    }

    /// Starts the backup's daemon, and waits until it has received an advert from the master.
    pub(super) fn start_backup(&mut self) -> io::Result<()> {
        let mut timeline = Timeline::start(self.topology.lab(), Node::Master)?;
        self.start_daemon(Node::Backup)?;
        timeline.wait_for_backup(self.daemon(Node::Backup))?;
        timeline.next_advert().map(drop)
    }

    pub(super) fn start_daemon(&mut self, node: Node) -> io::Result<()> {
        let lab = self.topology.lab();
        let directory = self.directory(node);
        let program = self.deployment.program().path()?;
        let configuration = self.deployment.configuration(lab, node, &directory);
        self.member(node).daemon = Some(Daemon::start(lab.host(node), &program, &directory, &configuration)?);
        Ok(())
    }

    /// Sends SIGTERM to the master's daemon, and waits until it has exited.
    pub(super) fn stop_master(&mut self) -> io::Result<()> {
        self.daemon(Node::Master).finish()?;
        self.member(Node::Master).stopped_daemon = self.take_master_daemon();
        Ok(())
    }

    /// Cuts the master's link, and kills its daemon and its HAProxy.
    pub(super) fn power_off_master(&mut self) -> io::Result<()> {
        self.topology.lab().set_master_carrier(false)?;
        self.take_master_daemon();
        *self.member(Node::Master) = Member::default();
        Ok(())
    }

    pub(super) fn boot_master(&mut self) -> io::Result<()> {
        self.topology.lab().set_master_carrier(true)?;
        self.start_haproxy(Node::Master)?;
        self.start_daemon(Node::Master)
    }

    pub(super) fn switch_over(&mut self) -> io::Result<()> {
        match self.deployment.program() {
            Program::Keepalived => self.write_on_master(TrackedFile::Switchover, "1"),
            Program::Vrrpd => self.run_on_master(&["switchover", "--all"]),
        }
    }

    pub(super) fn switch_back(&mut self) -> io::Result<()> {
        match self.deployment.program() {
            Program::Keepalived => self.write_on_master(TrackedFile::Switchover, "0"),
            Program::Vrrpd => self.run_on_master(&["switchover", "--back", "--all"]),
        }
    }

    pub(super) fn enter_maintenance(&mut self) -> io::Result<()> {
        match self.deployment.program() {
            Program::Keepalived => self.write_on_master(TrackedFile::Maintenance, "1"),
            Program::Vrrpd => self.run_on_master(&["maintenance", "on", "--all"]),
        }
    }

    pub(super) fn haproxy_pid(&self, node: Node) -> Option<Pid> {
        self.members[node as usize].haproxy.as_ref().map(Haproxy::pid)
    }

    /// Returns whether the running daemon of `node` has been MASTER at any time.
    pub(super) fn has_been_master(&self, node: Node) -> bool {
        let daemon = self.members[node as usize].daemon.as_ref();
        daemon.is_some_and(|daemon| daemon.log().contains("Entering MASTER STATE"))
    }

    pub(super) fn logs(&self) -> String {
        let mut logs = self.earlier_logs.clone();
        for node in Node::ALL {
            if let Some(daemon) = &self.members[node as usize].daemon {
                logs += &format!("log of {node:?}:\n{}", daemon.log());
            }
        }
        logs
    }

    fn start_haproxy(&mut self, node: Node) -> io::Result<()> {
        let directory = self.directory(node);
        let haproxy = self.topology.inside_server(node, || Haproxy::start(node, &directory))?;
        self.member(node).haproxy = Some(haproxy);
        Ok(())
    }

    fn take_master_daemon(&mut self) -> Option<Daemon<'a>> {
        let daemon = self.member(Node::Master).daemon.take()?;
        self.earlier_logs += &format!("log of Master until it stopped:\n{}", daemon.log());
        Some(daemon)
    }

    fn write_on_master(&self, file: TrackedFile, value: &str) -> io::Result<()> {
        fs::write(file.path(&self.directory(Node::Master)), value)
    }

    fn run_on_master(&mut self, arguments: &[&str]) -> io::Result<()> {
        let mut command = Command::new(self.deployment.program().path()?);
        command.arg("-r").arg(self.daemon(Node::Master).vrrp_pid_file()).args(arguments);
        command.env("STATE_DIRECTORY", self.directory(Node::Master));
        self.topology.lab().host(Node::Master).inside(|| crate::run(&mut command))
    }

    pub(super) fn directory(&self, node: Node) -> PathBuf {
        self.topology.lab().directory().join(format!("{node:?}"))
    }

    fn member(&mut self, node: Node) -> &mut Member<'a> {
        &mut self.members[node as usize]
    }

    fn daemon(&mut self, node: Node) -> &mut Daemon<'a> {
        self.member(node).daemon.as_mut().expect("the daemon has been started")
    }
}
