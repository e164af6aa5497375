//! A load balancer, and the faults that it can have.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use vrrpd_test_support::command::ip_batch;
use vrrpd_test_support::lan::switch::Switch;
use vrrpd_test_support::lan::{Daemon, Host};

use super::files;
use super::score::Loss;
use crate::connections::haproxy;
use crate::pair::Program;
use crate::pair::fault::{HOLDING_QUEUE, PASSING_QUEUE, fill_queue, frame_filter, shape_port, signal};

/// The daemon starts this long after the proxy, which fixes the phase between their timers.
pub(super) const DAEMON_DELAY: Duration = Duration::from_secs(1);

pub(super) struct Node<'a> {
    host: &'a Host,
    switch: &'a Switch,
    /// The node is lb1 or lb2.
    number: u8,
    directory: PathBuf,
    proxy: Option<Child>,
    daemon: Option<Daemon<'a>>,
    losses: Vec<Loss>,
}

impl<'a> Node<'a> {
    pub(super) fn new(host: &'a Host, switch: &'a Switch, number: u8, lab: &Path) -> io::Result<Self> {
        let directory = lab.join(format!("host{}", host.number()));
        fs::create_dir(&directory)?;
        fs::write(directory.join("haproxy.cfg"), files::haproxy())?;
        fs::write(directory.join("nftables.nft"), files::firewall())?;
        Ok(Self { host, switch, number, directory, proxy: None, daemon: None, losses: Vec::new() })
    }

    /// Gives the host the addresses and the firewall of the node, and starts the proxy.
    pub(super) fn boot(&mut self) -> io::Result<()> {
        let (number, firewall) = (self.number, self.directory.join("nftables.nft"));
        self.host.inside(|| {
            ip_batch(&format!(
                "address flush dev eth0 scope global
                 link set eth0 address 02:00:00:00:00:0{number}
                 address add 10.0.0.{number}/24 dev eth0
                 address add 2001:db8::{number}/64 dev eth0 nodad"
            ))?;
            crate::run(Command::new("nft").arg("--file").arg(firewall))
        })?;
        self.start_proxy()
    }

    pub(super) fn start_proxy(&mut self) -> io::Result<()> {
        let mut command = Command::new(haproxy::path()?);
        command.args(["-db", "-f"]).arg(self.directory.join("haproxy.cfg"));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.proxy = Some(self.host.inside(move || command.spawn())?);
        Ok(())
    }

    pub(super) fn start_daemon(&mut self, program: Program, drain_limit: u32) -> io::Result<()> {
        let configuration = files::daemon(program, self.number, drain_limit);
        self.daemon = Some(Daemon::start(self.host, &program.path()?, &self.directory, &configuration)?);
        Ok(())
    }

    pub(super) fn stop_daemon(&mut self) -> io::Result<()> {
        self.daemon.as_mut().map_or(Ok(()), Daemon::stop)
    }

    /// Whether the node has the VIP. A draining node has it only on `lo`.
    pub(super) fn is_master(&self) -> io::Result<bool> {
        let output = self.host.inside(|| {
            Command::new("ip").args(["address", "show", "dev", "eth0", "to", "10.0.0.100"]).output()
        })?;
        Ok(!output.stdout.is_empty())
    }

    pub(super) fn losses(&self) -> &[Loss] {
        &self.losses
    }

    /// Records that no daemon could save the open connections of this node.
    pub(super) fn lose_connections(&mut self) {
        self.losses.push(Loss { node: Ipv4Addr::new(10, 0, 0, self.number), at: Instant::now() });
    }

    pub(super) fn signal_proxy(&self, sent: Signal) -> io::Result<()> {
        let pid = self.proxy.as_ref().map(|proxy| Pid::from_raw(proxy.id().cast_signed()));
        signal(pid.as_slice(), sent)
    }

    pub(super) fn kill_proxy(&mut self) -> io::Result<()> {
        self.lose_connections();
        self.signal_proxy(Signal::SIGKILL)?;
        self.proxy.take().map_or(Ok(()), |mut proxy| proxy.wait().map(drop))
    }

    pub(super) fn stall_proxy(&self, seconds: f64) -> io::Result<()> {
        self.signal_proxy(Signal::SIGSTOP)?;
        thread::sleep(Duration::from_secs_f64(seconds));
        self.signal_proxy(Signal::SIGCONT)
    }

    pub(super) fn set_carrier(&self, is_up: bool) -> io::Result<()> {
        self.switch.set_carrier(self.host, is_up)
    }

    pub(super) fn power_off(&mut self) -> io::Result<()> {
        self.lose_connections();
        self.set_carrier(false)?;
        signal(&self.host.processes(), Signal::SIGKILL)
    }

    /// Stops the machine. The frames for it wait, as they do in the tap device of a virtual machine.
    pub(super) fn pause(&self, seconds: f64, other: &Host) -> io::Result<()> {
        let end = Instant::now() + Duration::from_secs_f64(seconds);
        let processes = self.host.processes();
        self.on_switch(frame_filter)?;
        signal(&processes, Signal::SIGSTOP)?;
        self.shape_frames(HOLDING_QUEUE, other)?;

        super::clients::sleep_until(end);
        self.on_switch(|_| "flush table netdev pause".to_owned())?;
        self.shape_frames(PASSING_QUEUE, other)?;
        // The proxy's first data races with the daemon's first announcement. This order narrows the race.
        self.signal_proxy(Signal::SIGCONT)?;
        thread::sleep(Duration::from_millis(100));
        signal(&self.host.processes(), Signal::SIGCONT)
    }

    fn shape_frames(&self, limits: &str, other: &Host) -> io::Result<()> {
        self.switch.on_port(self.host, |port| shape_port(port, limits))?;
        fill_queue(other)
    }

    /// Runs the nftables command that `command` builds from the name of the node's port.
    pub(super) fn on_switch(&self, command: impl FnOnce(&str) -> String + Send) -> io::Result<()> {
        self.switch.on_port(self.host, |port| crate::run(Command::new("nft").arg(command(port))))
    }

    pub(super) fn lose_backends(&mut self) -> io::Result<()> {
        self.lose_connections();
        self.on_switch(|port| {
            format!(
                "table bridge backends {{ chain frames {{ type filter hook forward priority 0; \
                 iifname {port} ip daddr {{ 10.0.0.11, 10.0.0.12 }} drop; }}; }}"
            )
        })
    }

    /// Drops the segments for port 80 in the chains of these netfilter `hooks`.
    pub(super) fn block_port_80(&mut self, hooks: &[&str]) -> io::Result<()> {
        self.lose_connections();
        for hook in hooks {
            let table = format!(
                "table inet mistake {{ chain {hook} {{ type filter hook {hook} priority -1; tcp dport 80 drop; }}; }}"
            );
            self.host.inside(|| crate::run(Command::new("nft").arg(table)))?;
        }
        Ok(())
    }
}
