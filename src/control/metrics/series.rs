//! Selects the VIPs that get their own metric series, which bounds the size of a scrape.

use std::collections::HashSet;

use vrrpd_proto::engine::InstanceStatus;

use crate::state::DescribedInstance;

/// Limits on the VIPs that get their own series, per instance and in total. The rest are only counted.
//=> MAX_SERIES_PER_INSTANCE
const OF_ONE: usize = 32;
//=> MAX_SERIES
pub(super) const OF_ALL: usize = 16_384;

/// The configuration and current status of one instance.
//=> InstanceView
pub(super) type Known<'k> = (&'k DescribedInstance, &'k InstanceStatus);

/// A VIP with its interface and its instance.
//=> Vip
pub(super) struct Held<'k> {
    pub(super) instance: Known<'k>,
    pub(super) address: &'k str,
    pub(super) interface: &'k str,
    pub(super) is_excluded: bool,
}

/// Returns the distinct VIPs that get their own series, and the number of VIPs beyond the limits.
pub(super) fn addresses<'k>(instances: &[Known<'k>]) -> (Vec<Held<'k>>, usize) {
    let (mut found, mut left_out) = (Vec::new(), 0);
    for instance in instances {
        let mut seen = HashSet::new();
        for (index, (address, interface)) in instance.0.addresses.iter().enumerate() {
            let interface = interface.as_deref().unwrap_or_default();
            if !seen.insert((address, interface)) {
                continue;
            }
            if seen.len() > OF_ONE || found.len() >= OF_ALL {
                left_out += 1;
                continue;
            }
            let is_excluded = index >= instance.0.plain_addresses;
            found.push(Held { instance: *instance, address, interface, is_excluded });
        }
    }
    (found, left_out)
}
