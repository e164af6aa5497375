//! The lab of one run: two nodes, two backends and the clients, on one switch.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};
use std::{io, thread};

use vrrpd_test_support::command::ip_batch;
use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::switch::hosts_on_a_switch;
use vrrpd_test_support::sandbox;

use super::backend::Backend;
use super::clients::{Clients, LEAD, Schedule, sleep_until};
use super::events::Event;
use super::node::{DAEMON_DELAY, Node};
use super::score::Score;
use crate::pair::Program;

const VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100));
const IPV6_VIP: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0x100));
/// The time in which the pair settles. It is a whole number of keepalived's periods.
const SETTLE_TIME: Duration = Duration::from_secs(6);

/// What an event acts on. "Master" and "backup" are the roles before it.
pub(super) struct Site<'a> {
    pub(super) master: Node<'a>,
    pub(super) backup: Node<'a>,
    pub(super) backends: [Backend<'a>; 2],
    pub(super) client: &'a Host,
    /// Replaces a master that reboots, so that nothing remains in its kernel.
    spare: Node<'a>,
    program: Program,
    drain_limit: u32,
    event_began: Instant,
}

impl Site<'_> {
    /// Waits until this many seconds after the event has begun.
    pub(super) fn at(&self, seconds: f64) {
        sleep_until(self.event_began + Duration::from_secs_f64(seconds));
    }

    /// Stops the daemon and then the proxy, as systemd does. The node returns after 14 s.
    pub(super) fn reboot_master(&mut self) -> io::Result<()> {
        self.master.stop_daemon()?;
        self.master.kill_proxy()?;
        thread::sleep(Duration::from_millis(500));
        self.master.set_carrier(false)?;

        self.at(14.0);
        self.spare.boot()?;
        thread::sleep(DAEMON_DELAY);
        self.spare.start_daemon(self.program, self.drain_limit)
    }

    /// Starts the nodes, and returns when their daemons have started.
    fn start(&mut self) -> io::Result<Instant> {
        for backend in &mut self.backends {
            backend.start()?;
        }
        self.backup.boot()?;
        self.master.boot()?;
        thread::sleep(DAEMON_DELAY);

        let started = Instant::now();
        self.master.start_daemon(self.program, self.drain_limit)?;
        self.backup.start_daemon(self.program, self.drain_limit)?;
        sleep_until(started + SETTLE_TIME);
        if !self.master.is_master()? || self.backup.is_master()? {
            return Err(io::Error::other("the pair has not settled"));
        }
        Ok(started)
    }
}

pub(super) fn run(event: &Event, program: Program, is_ipv6: bool) -> io::Result<Score> {
    let directory = sandbox::directory();
    let ([lb1, lb2, client, application, spare], switch) = hosts_on_a_switch::<5>()?;
    client.inside(|| ip_batch("address add 2001:db8::3/64 dev eth0 nodad"))?;
    application
        .inside(|| ip_batch("address add 10.0.0.11/24 dev eth0\naddress add 10.0.0.12/24 dev eth0"))?;

    let node = |host, number| Node::new(host, &switch, number, directory.path());
    let mut site = Site {
        master: node(&lb1, 1)?,
        backup: node(&lb2, 2)?,
        backends: [11, 12].map(|last| Backend::new(&application, Ipv4Addr::new(10, 0, 0, last))),
        client: &client,
        spare: node(&spare, 1)?,
        program,
        drain_limit: event.drain_limit(),
        event_began: Instant::now(),
    };
    site.event_began = site.start()? + SETTLE_TIME + LEAD + event.phase();

    let schedule = Schedule { event: site.event_began, end: site.event_began + event.length() };
    let vip = SocketAddr::new(if is_ipv6 { IPV6_VIP } else { VIP }, 80);
    let clients = client.inside(|| Ok(Clients::start(vip, schedule)))?;
    site.at(0.0);
    event.cause(&mut site)?;
    sleep_until(schedule.end);

    let records = clients.records().clone();
    Score::of(&records, schedule, &[site.master.losses(), site.backup.losses()].concat())
}
