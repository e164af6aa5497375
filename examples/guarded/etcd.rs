//! An etcd cluster with one member per host.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use vrrpd_test_support::lan::Host;

/// A running etcd cluster. Its members are killed on drop.
pub(super) struct Etcd {
    members: Vec<Child>,
    endpoints: Vec<String>,
}

impl Etcd {
    pub(super) fn start(hosts: &[Host], directory: &Path) -> io::Result<Self> {
        let url = |host: &Host, port: u16| format!("http://{}:{port}", host.address());
        let name = |host: &Host| format!("member-{}", host.address());
        let all: Vec<String> =
            hosts.iter().map(|host| format!("{}={}", name(host), url(host, 2380))).collect();
        let mut cluster = Self { members: Vec::new(), endpoints: Vec::new() };
        for host in hosts {
            let mut member = Command::new("etcd");
            member.args(["--name", &name(host), "--initial-cluster", &all.join(","), "--log-level", "error"]);
            member.arg("--pre-vote").arg("--data-dir").arg(directory.join(name(host)));
            for (kind, port) in [("client", 2379), ("peer", 2380)] {
                let (url, prefix) =
                    (url(host, port), if kind == "peer" { "initial-advertise" } else { "advertise" });
                member.args([
                    &format!("--listen-{kind}-urls"),
                    &url,
                    &format!("--{prefix}-{kind}-urls"),
                    &url,
                ]);
            }
            member.stdin(Stdio::null()).stdout(Stdio::null());
            member.stderr(File::create(directory.join(format!("{}.log", name(host))))?);
            let started = host.inside(move || member.spawn());
            let started = started
                .map_err(|error| io::Error::new(error.kind(), format!("etcd cannot be started: {error}")))?;
            cluster.members.push(started);
            cluster.endpoints.push(url(host, 2379));
        }
        Ok(cluster)
    }

    /// Returns the client URLs in the syntax of the `etcd` keyword.
    pub(super) fn endpoints(&self) -> String {
        self.endpoints.join(" ")
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _gone_already = member.kill();
            let _status = member.wait();
        }
    }
}
