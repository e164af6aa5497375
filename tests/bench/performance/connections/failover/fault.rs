//! Causes an event on the master, and undoes a hiccup.

use std::io;
use std::process::Command;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::scenario::Event;
use crate::pair::Node;
use crate::pair::lab::Lab;

/// The hook precedes every socket and VMAC, and the sender gets no error, as if the switch had lost the advert.
const DROP_ADVERTS: &str = "table netdev loss {
    chain adverts {
        type filter hook ingress device eth0 priority -500
        meta l4proto vrrp drop
    }
}";
const ACCEPT_ADVERTS: &str = "delete table netdev loss";

pub(super) struct Fault<'a> {
    lab: &'a Lab,
    event: Event,
    /// The master's HAProxy.
    proxy: Pid,
}

impl<'a> Fault<'a> {
    pub(super) fn new(lab: &'a Lab, event: Event, proxy: Pid) -> Self {
        Self { lab, event, proxy }
    }

    pub(super) fn cause(&self) -> io::Result<()> {
        match self.event {
            Event::PowerLoss | Event::HostPause => {
                signal(&self.host_processes(), Signal::SIGSTOP)?;
                self.lab.connect_master(false)
            }
            Event::Cable | Event::LinkFlap => self.lab.set_master_carrier(false),
            Event::ProxyCrash => signal(&[self.proxy], Signal::SIGKILL),
            Event::ProxyHang | Event::ProxyPause => signal(&[self.proxy], Signal::SIGSTOP),
            Event::DaemonPause => signal(&self.daemon_processes(), Signal::SIGSTOP),
            Event::LostAdverts => self.run_nft_on_nodes(DROP_ADVERTS),
        }
    }

    /// Ends a hiccup. A failure remains.
    pub(super) fn undo(&self) -> io::Result<()> {
        match self.event {
            Event::PowerLoss | Event::Cable | Event::ProxyCrash | Event::ProxyHang => Ok(()),
            Event::HostPause => {
                self.lab.connect_master(true)?;
                signal(&self.host_processes(), Signal::SIGCONT)
            }
            Event::LinkFlap => self.lab.set_master_carrier(true),
            Event::ProxyPause => signal(&[self.proxy], Signal::SIGCONT),
            Event::DaemonPause => signal(&self.daemon_processes(), Signal::SIGCONT),
            Event::LostAdverts => self.run_nft_on_nodes(ACCEPT_ADVERTS),
        }
    }

    fn host_processes(&self) -> Vec<Pid> {
        self.lab.host(Node::Master).processes()
    }

    fn daemon_processes(&self) -> Vec<Pid> {
        self.host_processes().into_iter().filter(|pid| *pid != self.proxy).collect()
    }

    /// Both commands run at once, so that the loss begins and ends in both directions together.
    fn run_nft_on_nodes(&self, commands: &str) -> io::Result<()> {
        let mut children = Vec::new();
        for node in Node::ALL {
            children.push(self.lab.host(node).inside(|| Command::new("nft").arg(commands).spawn())?);
        }
        for mut child in children {
            if !child.wait()?.success() {
                return Err(io::Error::other(format!("nft failed in: {commands}")));
            }
        }
        Ok(())
    }
}

fn signal(processes: &[Pid], signal: Signal) -> io::Result<()> {
    for &pid in processes {
        match kill(pid, signal) {
            // A health check may have exited since the processes were listed.
            Ok(()) | Err(Errno::ESRCH) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
