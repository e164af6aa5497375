//! A host of the LAN: a network namespace and its interfaces.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::unistd::Pid;
use rtnetlink::packet_route::link::LinkMessage;
use rtnetlink::{Handle, LinkUnspec, LinkVeth};

use crate::namespace::{Namespace, become_root};

/// Host number N has the interface `eth0` with the address 10.0.0.N/24 and the MAC address 02:00:00:00:00:0N.
pub struct Host {
    number: u8,
    namespace: Namespace,
}

/// Creates two hosts that are connected by a veth pair. The process must still be single-threaded.
pub fn two_hosts() -> io::Result<[Host; 2]> {
    let hosts = new_hosts()?;
    hosts[0].plug("peer", &hosts[1])?;
    hosts[1].configure(async |netlink| {
        let ours = LinkUnspec::new_with_name("peer");
        let renamed = ours.index(index_of("peer")).name("eth0").address(hosts[1].mac().to_vec()).build();
        netlink.link().set(renamed).execute().await
    })?;
    hosts.iter().try_for_each(Host::bring_up)?;
    Ok(hosts)
}

/// Creates hosts without interfaces, numbered from 1.
pub(super) fn new_hosts<const HOSTS: usize>() -> io::Result<[Host; HOSTS]> {
    become_root()?;
    let hosts = (1..).take(HOSTS).map(Host::new).collect::<io::Result<Vec<Host>>>()?;
    hosts.try_into().map_err(|_| io::Error::other("too many hosts"))
}

impl Host {
    pub(super) fn new(number: u8) -> io::Result<Self> {
        Ok(Self { number, namespace: Namespace::new()? })
    }

    pub fn number(&self) -> u8 {
        self.number
    }

    pub fn address(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, 0, self.number)
    }

    pub fn mac(&self) -> [u8; 6] {
        [2, 0, 0, 0, 0, self.number]
    }

    /// Creates `eth0` as one end of a veth pair. The other end is `name` on `other`.
    pub(super) fn plug(&self, name: &str, other: &Host) -> io::Result<()> {
        self.configure(async |netlink| {
            let cable: LinkMessage = LinkVeth::new("eth0", name).address(self.mac().to_vec()).build();
            netlink.link().add(cable).execute().await?;
            let end =
                LinkUnspec::new_with_name(name).setns_by_fd(other.namespace.as_fd().as_raw_fd()).build();
            netlink.link().set(end).execute().await
        })
    }

    pub(super) fn bring_up(&self) -> io::Result<()> {
        self.configure(async |netlink| {
            let (index, loopback) = (index_of("eth0"), index_of("lo"));
            netlink.address().add(index, self.address().into(), 24).execute().await?;
            for index in [loopback, index] {
                let up = LinkUnspec::new_with_index(index).up().build();
                netlink.link().set(up).execute().await?;
            }
            Ok(())
        })
    }

    /// Adds the interface `ethL` with 10.L.0.N/24, where L is `link`. Its veth peer `stubL` stays on this host.
    pub fn add_empty_link(&self, link: u8) -> io::Result<()> {
        let (ours, theirs) = (format!("eth{link}"), format!("stub{link}"));
        let address = Ipv4Addr::new(10, link, 0, self.number);
        self.configure(async |netlink| {
            let cable: LinkMessage = LinkVeth::new(&ours, &theirs).build();
            netlink.link().add(cable).execute().await?;
            netlink.address().add(index_of(&ours), address.into(), 24).execute().await
        })?;
        [&theirs, &ours].into_iter().try_for_each(|name| self.set_link(name, true).map(|_| ()))
    }

    /// Adds 10.9.I.N/24 to `eth0` for each I below `count`.
    pub fn add_addresses(&self, count: u8) -> io::Result<()> {
        self.configure(async |netlink| {
            for network in 0..count {
                let address = Ipv4Addr::new(10, 9, network, self.number);
                netlink.address().add(index_of("eth0"), address.into(), 24).execute().await?;
            }
            Ok(())
        })
    }

    /// Counts the IPv4 addresses of all interfaces.
    pub fn addresses(&self) -> io::Result<usize> {
        let is_ipv4 = |found: &InterfaceAddress| {
            found.address.is_some_and(|address| address.as_sockaddr_in().is_some())
        };
        self.inside(|| Ok(getifaddrs()?.filter(is_ipv4).count()))
    }

    /// Sets an interface up or down, and returns the time just before the request was sent.
    pub fn set_link(&self, name: &str, up: bool) -> io::Result<Duration> {
        let mut requested = Duration::ZERO;
        self.configure(async |netlink| {
            let link = LinkUnspec::new_with_index(index_of(name));
            let link = if up { link.up() } else { link.down() }.build();
            requested = now();
            netlink.link().set(link).execute().await
        })?;
        Ok(requested)
    }

    /// Calls `work` with a netlink connection in this host's namespace.
    pub(super) fn configure(
        &self,
        work: impl AsyncFnOnce(Handle) -> Result<(), rtnetlink::Error> + Send,
    ) -> io::Result<()> {
        self.inside(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let (connection, handle, _messages) = rtnetlink::new_connection()?;
                tokio::spawn(connection);
                work(handle).await.map_err(io::Error::other)
            })
        })
    }

    /// Calls `work` on a thread in this host's namespace. See [`Namespace::inside`].
    pub fn inside<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        self.namespace.inside(work)
    }

    /// Returns a path by which a thread can enter this host's network namespace.
    pub fn namespace_path(&self) -> PathBuf {
        self.namespace.path()
    }

    pub fn processes(&self) -> Vec<Pid> {
        self.namespace.processes()
    }

    pub(super) fn kill_all(&self) {
        self.namespace.kill_all();
    }
}

/// Returns the time since the Unix epoch, on the clock that the kernel uses for the timestamps of frames.
pub fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

pub(super) fn index_of(interface: &str) -> u32 {
    nix::net::if_::if_nametoindex(interface).unwrap_or_default()
}
