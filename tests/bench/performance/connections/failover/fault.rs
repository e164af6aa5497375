//! Causes an event on the master, and undoes a hiccup.

use std::io;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::scenario::{Event, Scenario};
use crate::pair::Node;
use crate::pair::fault::{HOLDING_QUEUE, PASSING_QUEUE, fill_queue, frame_filter, shape_port, signal};
use crate::pair::lab::Lab;

pub(super) struct Fault<'a> {
    lab: &'a Lab,
    scenario: Scenario,
    /// The master's HAProxy.
    proxy: Pid,
}

impl<'a> Fault<'a> {
    pub(super) fn new(lab: &'a Lab, scenario: Scenario, proxy: Pid) -> Self {
        Self { lab, scenario, proxy }
    }

    pub(super) fn cause(&self) -> io::Result<()> {
        match self.scenario.event() {
            Event::PowerLoss => {
                signal(&self.host_processes(), Signal::SIGSTOP)?;
                self.lab.connect_master(false)
            }
            Event::HostPause => {
                signal(&self.host_processes(), Signal::SIGSTOP)?;
                self.shape_frames_for_master(HOLDING_QUEUE)?;
                self.lab.on_master_port(|port| crate::run(Command::new("nft").arg(frame_filter(port))))
            }
            Event::Cable | Event::LinkFlap => self.lab.set_master_carrier(false),
            Event::ProxyCrash => signal(&[self.proxy], Signal::SIGKILL),
            Event::ProxyHang | Event::ProxyPause => signal(&[self.proxy], Signal::SIGSTOP),
            Event::DaemonPause => signal(&self.daemon_processes(), Signal::SIGSTOP),
            Event::LostAdverts => self.drop_adverts(),
        }
    }

    /// Ends a hiccup. A failure remains.
    pub(super) fn undo(&self) -> io::Result<()> {
        match self.scenario.event() {
            Event::PowerLoss | Event::Cable | Event::ProxyCrash | Event::ProxyHang => Ok(()),
            Event::HostPause => {
                self.lab
                    .on_master_port(|_| crate::run(Command::new("nft").arg("flush table netdev pause")))?;
                self.shape_frames_for_master(PASSING_QUEUE)?;
                signal(&self.host_processes(), Signal::SIGCONT)
            }
            Event::LinkFlap => self.lab.set_master_carrier(true),
            Event::ProxyPause => signal(&[self.proxy], Signal::SIGCONT),
            Event::DaemonPause => signal(&self.daemon_processes(), Signal::SIGCONT),
            // The filter expires by itself.
            Event::LostAdverts => Ok(()),
        }
    }

    fn shape_frames_for_master(&self, limits: &str) -> io::Result<()> {
        self.lab.on_master_port(|port| shape_port(port, limits))?;
        fill_queue(self.lab.client())
    }

    fn host_processes(&self) -> Vec<Pid> {
        self.lab.host(Node::Master).processes()
    }

    fn daemon_processes(&self) -> Vec<Pid> {
        self.host_processes().into_iter().filter(|pid| *pid != self.proxy).collect()
    }

    /// Both commands run at once, so that the loss begins and ends in both directions together.
    fn drop_adverts(&self) -> io::Result<()> {
        let ruleset = advert_filter(self.scenario.duration());
        let mut children = Vec::new();
        for node in Node::ALL {
            children.push(self.lab.host(node).inside(|| Command::new("nft").arg(&ruleset).spawn())?);
        }
        for mut child in children {
            if !child.wait()?.success() {
                return Err(io::Error::other(format!("nft failed in: {ruleset}")));
            }
        }
        Ok(())
    }
}

/// Returns rules that drop adverts for `duration`. The kernel's timeout is more precise than a second run of `nft`.
///
/// The hook precedes every socket and VMAC, and the sender gets no error, as if the switch had lost the advert.
fn advert_filter(duration: Duration) -> String {
    // A timeout of zero would never expire.
    let milliseconds = duration.as_millis().max(1);
    format!(
        "table netdev loss {{
             set protocols {{ type inet_proto; flags timeout; elements = {{ vrrp timeout {milliseconds}ms }}; }}
             chain adverts {{
                 type filter hook ingress device eth0 priority -500
                 meta l4proto @protocols drop
             }}
         }}"
    )
}
