//! The network namespaces and interfaces in which the tests run.

use std::time::{Duration, Instant};

use vrrpd::units::IfIndex;
use vrrpd_sys::kernel::{LinkChange, LinkMonitor, OwnRemovals};
pub(crate) use vrrpd_test_support::command::ip;
pub(crate) use vrrpd_test_support::namespace::Namespace;
use vrrpd_test_support::namespace::write_sysctl;

/// How long these tests wait for any expected event. It is generous enough for a loaded machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// Creates a namespace with `lo` up, and without duplicate address detection or reverse path filtering.
fn namespace() -> Namespace {
    let namespace = Namespace::new().unwrap();
    namespace.disable_dad();
    namespace.inside(|| {
        write_sysctl("net/ipv4/conf/all/rp_filter", "0");
        write_sysctl("net/ipv4/conf/default/rp_filter", "0");
        ip("link set lo up");
    });
    namespace
}

/// Runs a test in a new namespace that has only `lo`.
pub(crate) fn in_namespace(test: impl FnOnce() + Send) {
    namespace().inside(test);
}

/// Runs a test in a namespace that has both ends of the veth pair `hv0` and `peer0`, with carrier.
pub(crate) fn with_link(test: impl FnOnce() + Send) {
    in_namespace(|| {
        ip("link add hv0 type veth peer name peer0");
        ip("link set peer0 up");
        ip("link set hv0 up");
        test();
    });
}

/// Runs a test in a namespace with `hv0`, and passes it the namespace of the veth peer `peer0`.
///
/// Both ends are up. Their MAC addresses are 02:00:00:00:00:01 and 02:00:00:00:00:02.
pub(crate) fn with_peer(test: impl FnOnce(Namespace) + Send) {
    let (local, peer) = (namespace(), namespace());
    let path = peer.path();
    local.ip(&format!(
        "link add hv0 address 02:00:00:00:00:01 type veth peer name peer0 netns {}",
        path.display()
    ));
    local.ip("link set hv0 up");
    peer.inside(|| {
        ip("link set peer0 address 02:00:00:00:00:02");
        ip("link set peer0 up");
        wait_for_link_local("peer0");
    });
    local.inside(|| {
        wait_for_link_local("hv0");
        test(peer);
    });
}

/// Adds an address, and waits until the host accepts packets for it. The kernel adds the local route of an IPv6 address
/// asynchronously, even without duplicate address detection.
pub(crate) fn add_address(address: &str, length: u8, device: &str) {
    ip(&format!("address add {address}/{length} dev {device}"));
    let deadline = Instant::now() + TIMEOUT;
    while !ip("route show table all").contains(&format!("local {address} dev {device} ")) {
        assert!(Instant::now() < deadline, "{address} has no local route");
    }
}

/// Waits for the IPv6 link-local address, which appears some time after the interface comes up.
fn wait_for_link_local(device: &str) {
    let device = index(device);
    let is_link_local = |event: &LinkChange| matches!(event, LinkChange::Address(it) if it.interface == device && it.address.is_ipv6());
    block_on(async {
        let (mut monitor, facts) = LinkMonitor::start(OwnRemovals::default()).await.unwrap();
        let mut found = facts.iter().any(is_link_local);
        while !found {
            found = is_link_local(&monitor.next().await.unwrap());
        }
    });
}

/// Runs a future on this thread and panics if it times out.
pub(crate) fn block_on<F: Future>(work: F) -> F::Output {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime
        .block_on(async { tokio::time::timeout(TIMEOUT, work).await.expect("the future completes in time") })
}

/// Returns the index of an existing interface.
pub(crate) fn index(name: &str) -> IfIndex {
    IfIndex::new(nix::net::if_::if_nametoindex(name).unwrap()).unwrap()
}

pub(crate) fn write(path: &str, text: &str) {
    std::fs::write(path, text).unwrap_or_else(|error| panic!("{path}: {error}"));
}
