//! The client: a thread that probes every VIP and the virtual server at a fixed interval.

mod connections;
mod ping;
mod trace;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use std::{io, thread};

use connections::Connections;
pub(crate) use connections::{Lifetime, STALL_TIMEOUT};
use ping::Ping;
pub(crate) use trace::Trace;
use vrrpd_test_support::namespace::write_sysctl;

use crate::clock::now;
use crate::topology::{Node, Server};

const INTERVAL: Duration = Duration::from_millis(50);
/// System calls are expensive in a guest, and a real server needs the CPU to reply within the interval.
const GUEST_INTERVAL: Duration = Duration::from_millis(250);

/// The result of one round of probes.
#[derive(Clone, Default)]
struct Sample {
    time: Duration,
    duration: Duration,
    /// Each probed VIP, with the node that replied.
    replies: BTreeMap<IpAddr, Option<Node>>,
    /// The real server that accepted the new connection.
    accepted_by: Option<Server>,
}

#[derive(Default)]
struct Shared {
    vips: BTreeSet<IpAddr>,
    trace: Trace,
    established: BTreeMap<Server, Lifetime>,
}

#[derive(Clone, Default)]
pub(crate) struct Client(Arc<Mutex<Shared>>);

impl Client {
    /// Starts the client in the network namespace of the calling thread. It runs until the process exits.
    pub(crate) fn start(has_virtual_server: bool) -> Self {
        write_sysctl("net/ipv4/ping_group_range", "0 0");
        let client = Self::default();
        let prober = client.clone();
        thread::spawn(move || prober.probe(has_virtual_server).expect("the client can create sockets"));
        client
    }

    pub(crate) fn set_vips(&self, vips: BTreeSet<IpAddr>) {
        self.shared().vips = vips;
    }

    /// Returns the samples since the previous call.
    pub(crate) fn take_trace(&self) -> Trace {
        std::mem::take(&mut self.shared().trace)
    }

    pub(crate) fn reaches_every_vip(&self) -> bool {
        let shared = self.shared();
        shared.vips.iter().all(|&vip| shared.trace.reaches_vip(vip))
    }

    pub(crate) fn reaches_virtual_server(&self) -> bool {
        self.shared().trace.reaches_virtual_server()
    }

    pub(crate) fn established(&self) -> BTreeMap<Server, Lifetime> {
        self.shared().established.clone()
    }

    fn probe(&self, has_virtual_server: bool) -> io::Result<()> {
        let mut pings = BTreeMap::new();
        let mut connections = Connections::default();
        let mut time = now();
        loop {
            self.update_pings(&mut pings)?;
            pings.values_mut().for_each(Ping::send);
            if has_virtual_server {
                connections.connect()?;
            }
            thread::sleep(if has_virtual_server { GUEST_INTERVAL } else { INTERVAL });

            let end = now();
            let replies = pings.iter().map(|(&vip, ping)| (vip, ping.receive())).collect();
            let established = connections.exchange(end);
            let accepted_by = connections.finish_connecting();

            let mut shared = self.shared();
            shared.trace.push(Sample { time, duration: end - time, replies, accepted_by });
            shared.established = established;
            time = end;
        }
    }

    fn update_pings(&self, pings: &mut BTreeMap<IpAddr, Ping>) -> io::Result<()> {
        let shared = self.shared();
        pings.retain(|vip, _| shared.vips.contains(vip));
        for &vip in &shared.vips {
            if let Entry::Vacant(entry) = pings.entry(vip) {
                entry.insert(Ping::new(vip)?);
            }
        }
        Ok(())
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().expect("the client has not panicked")
    }
}
