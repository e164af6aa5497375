//! Samples a cluster: the client's requests, the addresses in each kernel, and what the daemons report.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::layout::Layout;
use crate::harness::cli::get;
use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::node::Host;

/// The kernel accepts a connection at once, whereas HAProxy may have to wait for a CPU.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The facts about one VIP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Vip {
    /// The nodes whose kernel has the address.
    pub(super) holders: Vec<usize>,
    pub(super) is_answered: bool,
}

pub(super) struct Sample {
    pub(super) vips: Vec<Vip>,
    /// The JSON status of each vrrpd that responded.
    pub(super) reports: BTreeMap<usize, Value>,
}

impl Sample {
    /// Raises the verdict of each node to OK if its only problem is `flapping`.
    pub(super) fn excuse_flapping(&mut self) {
        for report in self.reports.values_mut() {
            let problems = report["health"]["problems"].as_array();
            if problems.is_some_and(|all| !all.is_empty() && all.iter().all(|one| one["code"] == "flapping"))
            {
                report["health"]["verdict"] = "ok".into();
            }
        }
    }

    pub(super) fn has_same_holders(&self, other: &Self) -> bool {
        self.vips.iter().zip(&other.vips).all(|(own, other)| own.holders == other.holders)
    }
}

pub(super) struct Observer<'l> {
    layout: &'l Layout,
    client: Arc<Namespace>,
    hosts: Vec<Host>,
    sockets: BTreeMap<usize, PathBuf>,
}

impl<'l> Observer<'l> {
    pub(super) fn new(layout: &'l Layout, lab: &Lab, sockets: BTreeMap<usize, PathBuf>) -> Self {
        let hosts = layout.nodes().map(|node| lab.host(node)).collect();
        Self { layout, client: Arc::clone(&lab.bridge), hosts, sockets }
    }

    pub(super) fn sample(&self) -> Sample {
        let parse = |(node, body): (usize, String)| Some((node, serde_json::from_str(&body).ok()?));
        Sample { vips: self.vips(), reports: self.get("/v1/status").into_iter().filter_map(parse).collect() }
    }

    /// Returns the body from each vrrpd that responds.
    pub(super) fn get(&self, path: &str) -> BTreeMap<usize, String> {
        self.sockets.iter().filter_map(|(node, socket)| Some((*node, get(socket, path).ok()?))).collect()
    }

    pub(super) fn vips(&self) -> Vec<Vip> {
        let addresses: Vec<_> = self.hosts.iter().map(|host| host.namespace().addresses()).collect();
        let observe = &|vrid| Vip {
            holders: self
                .layout
                .nodes()
                .filter(|node| addresses[node - 1].contains(&self.layout.vip(vrid)))
                .collect(),
            is_answered: is_answered(&self.client, self.layout.address(vrid)),
        };
        thread::scope(|scope| {
            let requests: Vec<_> =
                self.layout.vrids().map(|vrid| scope.spawn(move || observe(vrid))).collect();
            requests.into_iter().map(|request| request.join().unwrap()).collect()
        })
    }
}

/// Whether an HTTP request from `client` to `address` succeeds.
pub(super) fn is_answered(client: &Namespace, address: IpAddr) -> bool {
    let response = client.inside(|| -> io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&(address, 80).into(), CONNECT_TIMEOUT)?;
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response).map(|_| response)
    });
    response.is_ok_and(|response| response.contains(" 200 "))
}
