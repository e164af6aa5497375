//! Numbers and hardware addresses of the interfaces of this host, as they were a moment ago: thousands of values may want them.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use nix::ifaddrs::getifaddrs;

/// How old they may be.
const FRESH: Duration = Duration::from_secs(1);

/// All interfaces by their names.
#[derive(Debug, Default)]
pub(crate) struct Links {
    known: HashMap<String, (usize, [u8; 6])>,
    read: Option<Instant>,
}

impl Links {
    /// Reads them if they may have changed; answers whether their numbers have.
    pub(super) fn read(&mut self) -> bool {
        if self.read.is_some_and(|read| read.elapsed() < FRESH) {
            return false;
        }
        self.read = Some(Instant::now());
        // Who cannot ask knows of none.
        let all = getifaddrs().into_iter().flatten();
        let link = |name: String, address: Option<nix::sys::socket::SockaddrStorage>| {
            let link = *address?.as_link_addr()?;
            Some((name, (link.ifindex(), link.addr().unwrap_or_default())))
        };
        let found = all.filter_map(|one| link(one.interface_name, one.address)).collect();
        let has_changed = self.known != found;
        self.known = found;
        has_changed
    }

    /// 0, which no interface has, for a name that there is not.
    pub(super) fn number(&self, name: &str) -> i32 {
        self.known.get(name).and_then(|(number, _)| i32::try_from(*number).ok()).unwrap_or_default()
    }

    /// The MAC address.
    pub(super) fn hardware(&self, name: &str) -> Option<[u8; 6]> {
        self.known.get(name).map(|(_, address)| *address)
    }
}
