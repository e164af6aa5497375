//! The VIPs whose segments this node still accepts, although it no longer holds them.

use std::io;
use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::units::{Family, Instant};
use vrrpd_proto::drain::{DrainTarget, SavedDrain};

use super::local_routes::{RouteTable, remove_kernel_route};
use super::loopback;
use crate::kernel::netlink::Requests;
use crate::kernel::{now, sysctl};

/// The VIPs that this process drains, each with the routing table of its interface.
#[derive(Debug, Default)]
pub struct KeptVips(FxHashMap<IpAddr, RouteTable>);

impl KeptVips {
    /// Returns the VIPs that an earlier process was draining.
    ///
    /// # Errors
    /// The addresses, rules or routes cannot be read.
    pub fn saved() -> io::Result<Vec<SavedDrain>> {
        let mut saved = loopback::list()?;
        for table in RouteTable::all(&mut Requests::new()?)? {
            for route in table.routes()? {
                if let Some(lifetime) = route.expires_in {
                    saved.push(SavedDrain { vip: route.vip, until: now() + lifetime, forwards_to: None });
                }
            }
        }
        Ok(saved)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, vip: IpAddr) -> bool {
        self.0.contains_key(&vip)
    }

    /// Accepts the segments for some `vips` of `target`. At `until`, the kernel stops answering them by itself. A
    /// further call changes that time.
    ///
    /// # Errors
    /// The first rejection by the kernel. [`Self::release`] removes what has been added.
    pub fn keep(&mut self, target: &DrainTarget, vips: &[IpAddr], until: Instant) -> io::Result<()> {
        let seconds = (until.since(now()).as_secs_f64().ceil() as u32).max(1);
        let mut requests = Requests::new()?;
        // Without IPv6, the kernel rejects the route of an IPv6 VIP. That VIP has no connections, but the others may.
        let lacks_ipv6 =
            vips.iter().any(IpAddr::is_ipv6) && sysctl::is_ipv6_disabled(target.interface_name());
        let mut existing = Vec::new();
        for &vip in vips.iter().filter(|vip| vip.is_ipv4() || !lacks_ipv6) {
            let table = RouteTable::new(target.interface(), Family::of(vip));
            let is_first = !self.uses(table);
            self.0.insert(vip, table);

            // A later process finds the routes through the rules, so those come first and go last.
            if is_first {
                table.add_rules(&mut requests, target.interface_name())?;
            }
            table.add_route(&mut requests, vip, seconds)?;
            if let IpAddr::V4(vip) = vip
                && !loopback::add(&mut requests, vip, seconds)?
            {
                existing.push(vip);
            }
        }
        loopback::renew(&mut requests, &existing, seconds)
    }

    /// Undoes [`Self::keep`] for `vips`.
    ///
    /// # Errors
    /// The first rejection by the kernel.
    pub fn release(&mut self, vips: &[IpAddr]) -> io::Result<()> {
        let mut requests = Requests::new()?;
        for address in loopback::list()?.iter().filter(|address| vips.contains(&address.vip)) {
            loopback::remove(&mut requests, address.vip)?;
        }
        for vip in vips {
            let Some(table) = self.0.remove(vip) else { continue };
            table.remove_route(&mut requests, *vip)?;
            if !self.uses(table) {
                table.remove_rules(&mut requests)?;
            }
        }
        Ok(())
    }

    /// Removes what earlier processes have added, except for the VIPs that this one keeps.
    ///
    /// # Errors
    /// The first rejection by the kernel.
    pub fn sweep(&self) -> io::Result<()> {
        let mut requests = Requests::new()?;
        for SavedDrain { vip, .. } in loopback::list()? {
            if self.contains(vip) {
                // The process may have been killed between adding the address and removing its route.
                remove_kernel_route(&mut requests, vip)?;
            } else {
                loopback::remove(&mut requests, vip)?;
            }
        }

        for table in RouteTable::all(&mut requests)? {
            for route in table.routes()?.iter().filter(|route| self.0.get(&route.vip) != Some(&table)) {
                table.remove_route(&mut requests, route.vip)?;
            }
            if !self.uses(table) {
                table.remove_rules(&mut requests)?;
            }
        }
        Ok(())
    }

    fn uses(&self, table: RouteTable) -> bool {
        self.0.values().any(|used| *used == table)
    }
}
