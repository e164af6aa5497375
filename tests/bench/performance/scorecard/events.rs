//! The events of the scorecard.

use std::time::Duration;
use std::{io, thread};

use nix::sys::signal::Signal;

use super::site::Site;

type Cause = fn(&mut Site<'_>) -> io::Result<()>;

// When an event begins, in seconds after a run of keepalived's check. Each is halfway between two ticks of the timer that
// decides the event: keepalived's adverts, its checks, or HAProxy's checks of the backends.
const ADVERTS: f64 = 0.95;
const CHECKS: f64 = 1.0;
const BACKEND_CHECKS: f64 = 1.5;
/// keepalived tolerates a pause of 3 s in six of ten phases, and this is one of them.
const JUST_AFTER_ADVERT: f64 = 0.6;

pub(super) struct Event {
    name: &'static str,
    /// The seconds from the beginning of the event to the end of the run.
    length: u64,
    phase: f64,
    drain_limit: u32,
    cause: Cause,
}

impl Event {
    const fn new(name: &'static str, length: u64, phase: f64, cause: Cause) -> Self {
        Self { name, length, phase, drain_limit: 60, cause }
    }

    /// Shortens the limit of a drain, so that the run outlasts it.
    const fn with_drain_limit(self, drain_limit: u32) -> Self {
        Self { drain_limit, ..self }
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }

    pub(super) fn length(&self) -> Duration {
        Duration::from_secs(self.length)
    }

    pub(super) fn phase(&self) -> Duration {
        Duration::from_secs_f64(self.phase)
    }

    pub(super) fn drain_limit(&self) -> u32 {
        self.drain_limit
    }

    pub(super) fn cause(&self, site: &mut Site<'_>) -> io::Result<()> {
        (self.cause)(site)
    }
}

pub(super) const EVENTS: [Event; 25] = [
    Event::new("power-loss", 14, ADVERTS, |site| site.master.power_off()),
    Event::new("pulled-cable", 14, ADVERTS, pulled_cable),
    Event::new("cable-out-10s", 32, ADVERTS, |site| cable_out(site, 10.0)).with_drain_limit(15),
    Event::new("proxy-crash", 14, CHECKS, |site| site.master.kill_proxy()),
    Event::new("proxy-hang", 19, CHECKS, proxy_hang),
    Event::new("proxy-stall-1s", 14, CHECKS, |site| site.master.stall_proxy(1.0)),
    // The failback takes 31 s, and the drain that follows it must reach a limit above that.
    Event::new("proxy-stall-1s-until-drain-limit", 69, CHECKS, |site| site.master.stall_proxy(1.0))
        .with_drain_limit(34),
    Event::new("proxy-stall-4s", 16, CHECKS, |site| site.master.stall_proxy(4.0)),
    Event::new("proxy-stall-6s", 18, CHECKS, |site| site.master.stall_proxy(6.0)),
    Event::new("host-pause-1s", 16, ADVERTS, |site| site.master.pause(1.0, site.client)).with_drain_limit(10),
    Event::new("host-pause-3s", 18, JUST_AFTER_ADVERT, |site| site.master.pause(3.0, site.client))
        .with_drain_limit(10),
    Event::new("host-pause-8s", 25, ADVERTS, |site| site.master.pause(8.0, site.client)).with_drain_limit(10),
    Event::new("link-flap", 18, ADVERTS, |site| cable_out(site, 1.0)).with_drain_limit(10),
    Event::new("lost-adverts-1s", 16, ADVERTS, lost_adverts).with_drain_limit(10),
    Event::new("master-loses-backends", 20, BACKEND_CHECKS, |site| site.master.lose_backends()),
    Event::new("master-drops-clients", 20, BACKEND_CHECKS, |site| site.master.block_port_80(&["input"])),
    Event::new("503-for-4s", 22, BACKEND_CHECKS, |site| shared_outage(site, 4.0)).with_drain_limit(10),
    Event::new("503-for-12s", 25, BACKEND_CHECKS, |site| shared_outage(site, 12.0)).with_drain_limit(10),
    Event::new("rolling-deploy", 34, BACKEND_CHECKS, rolling_deploy).with_drain_limit(15),
    Event::new("backup-restart-then-master-crash", 37, CHECKS, backup_restart_then_master_crash),
    Event::new("dead-proxy-and-stalls", 38, CHECKS, dead_proxy_and_stalls),
    Event::new("lost-backends-then-hiccups", 36, BACKEND_CHECKS, lost_backends_then_hiccups),
    Event::new("shared-outage-then-lost-backends", 34, BACKEND_CHECKS, shared_outage_then_lost_backends),
    Event::new("backup-firewall-broken", 26, BACKEND_CHECKS, |site| {
        site.backup.block_port_80(&["input", "output"])
    })
    .with_drain_limit(10),
    Event::new("reboot", 32, ADVERTS, |site| site.reboot_master()).with_drain_limit(10),
];

fn pulled_cable(site: &mut Site<'_>) -> io::Result<()> {
    site.master.lose_connections();
    site.master.set_carrier(false)
}

fn cable_out(site: &mut Site<'_>, seconds: f64) -> io::Result<()> {
    site.master.set_carrier(false)?;
    site.at(seconds);
    site.master.set_carrier(true)
}

fn proxy_hang(site: &mut Site<'_>) -> io::Result<()> {
    site.master.lose_connections();
    site.master.signal_proxy(Signal::SIGSTOP)
}

fn lost_adverts(site: &mut Site<'_>) -> io::Result<()> {
    let table = "table bridge adverts { chain frames { type filter hook forward priority 0; meta l4proto vrrp drop; }; }";
    site.master.on_switch(|_| table.to_owned())?;
    site.at(1.0);
    site.master.on_switch(|_| "flush table bridge adverts".to_owned())
}

fn shared_outage(site: &mut Site<'_>, seconds: f64) -> io::Result<()> {
    for (is_unavailable, moment) in [(true, 0.0), (false, seconds)] {
        site.at(moment);
        for backend in &site.backends {
            backend.set_unavailable(is_unavailable);
        }
    }
    Ok(())
}

/// Each backend refuses connections for 6 s. HAProxy sees the first one return before the second one stops.
fn rolling_deploy(site: &mut Site<'_>) -> io::Result<()> {
    for (index, moment) in [(0, 0.0), (1, 11.0)] {
        site.at(moment);
        site.backends[index].stop()?;
        site.at(moment + 6.0);
        site.backends[index].start()?;
    }
    Ok(())
}

fn backup_restart_then_master_crash(site: &mut Site<'_>) -> io::Result<()> {
    site.backup.kill_proxy()?;
    thread::sleep(Duration::from_millis(500));
    site.backup.start_proxy()?;
    site.at(4.0);
    site.master.kill_proxy()
}

fn dead_proxy_and_stalls(site: &mut Site<'_>) -> io::Result<()> {
    site.master.kill_proxy()?;
    for moment in [8.0, 14.0, 20.0] {
        site.at(moment);
        site.backup.stall_proxy(0.6)?;
    }
    Ok(())
}

/// The hiccups hit the other node, whether or not it has become the master.
fn lost_backends_then_hiccups(site: &mut Site<'_>) -> io::Result<()> {
    site.master.lose_backends()?;
    for moment in [12.0, 22.0] {
        site.at(moment);
        site.backup.pause(1.0, site.client)?;
    }
    Ok(())
}

fn shared_outage_then_lost_backends(site: &mut Site<'_>) -> io::Result<()> {
    shared_outage(site, 12.0)?;
    site.at(17.0);
    if site.backup.is_master()? { site.backup.lose_backends() } else { site.master.lose_backends() }
}
