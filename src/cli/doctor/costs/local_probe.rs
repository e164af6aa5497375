//! Finds a `probe` line that passes on this host, so that the proposed line has been tried.

use std::time::Duration;

use vrrpd_config::read_text;
use vrrpd_doctor::Listener;
use vrrpd_sys::checker::{Closing, ProbeSet, ProbeTls};
use vrrpd_sys::doctor::listeners;

/// The timeout of the proposed line. A service that needs longer would make it fail.
const TIMEOUT: Duration = Duration::from_millis(150);
/// The ports whose protocol is known. A request to any other might count as a failed login.
const CANDIDATES: [(&str, u16, &str); 4] = [
    ("tcp", 80, "http://127.0.0.1/"),
    ("tcp", 443, "https://127.0.0.1/"),
    ("tcp", 8080, "http://127.0.0.1:8080/"),
    ("udp", 53, "dns 127.0.0.1"),
];

/// Returns the arguments of a `probe` line. It tries `url` first, and then the servers that listen on all addresses.
pub(in crate::cli::doctor) fn find_local_probe(url: Option<&str>) -> Option<String> {
    let listeners = listeners::read();
    let is_served = |protocol, port| {
        let matches = |one: &&Listener| one.protocol == protocol && one.port == port;
        listeners.iter().filter(matches).any(|listener| listener.address.is_unspecified())
    };
    let served = CANDIDATES.iter().filter(|(protocol, port, _)| is_served(*protocol, *port));
    let mut candidates = url.into_iter().chain(served.map(|(.., arguments)| *arguments));
    candidates.find(|arguments| passes(arguments).is_some()).map(str::to_owned)
}

fn passes(arguments: &str) -> Option<()> {
    let instance =
        "vrrp_instance vip {\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n192.0.2.100\n}";
    let model = read_text(&format!("{instance}\nprobe {arguments}\n}}\n")).for_start().ok()?;
    let probes = ProbeSet::new(model.scripts.first()?.probes(), Closing::Normal, &mut ProbeTls::default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    runtime.block_on(probes.run(TIMEOUT)).ok()
}
