//! The instances and VIPs that get their own metric series. The number of VIP series is limited, which bounds
//! the size of a scrape.

use std::fmt::Display;

use rustc_hash::FxHashSet;
use vrrpd_proto::engine::InstanceStatus;

use super::exposition::{Family, LabelSet};
use crate::state::InstanceDescription;

/// Limits on the VIPs that get their own Prometheus time series, per instance and in total. Further VIPs are
/// only counted.
const MAX_SERIES_PER_INSTANCE: usize = 32;
pub(super) const MAX_SERIES: usize = 16_384;

/// The configuration and current status of one instance.
pub(super) type InstanceView<'k> = (&'k InstanceDescription, &'k InstanceStatus);

/// Instances with the labels that they have in several metric families.
pub(super) struct Labelled<'k>(Vec<(LabelSet, InstanceView<'k>)>);

impl<'k> Labelled<'k> {
    pub(super) fn new(instances: &[InstanceView<'k>], labels: impl Fn(InstanceView<'k>) -> LabelSet) -> Self {
        Self(instances.iter().map(|instance| (labels(*instance), *instance)).collect())
    }

    /// Writes one sample for each instance to a metric family.
    pub(super) fn write<T: Display>(
        &self,
        mut family: Family<'_>,
        value: impl Fn(&InstanceDescription, &InstanceStatus) -> T,
    ) {
        for (labels, (described, status)) in &self.0 {
            family.sample_of(labels, value(described, status));
        }
    }
}

/// A VIP with its interface and its instance.
pub(super) struct Vip<'k> {
    pub(super) instance: InstanceView<'k>,
    pub(super) address: &'k str,
    pub(super) interface: &'k str,
    pub(super) is_excluded: bool,
}

/// Returns the distinct VIPs that get their own Prometheus time series, and the number of VIPs beyond the
/// limits.
pub(super) fn addresses<'k>(instances: &[InstanceView<'k>]) -> (Vec<Vip<'k>>, usize) {
    let (mut found, mut left_out) = (Vec::new(), 0);
    for instance in instances {
        let mut seen = FxHashSet::default();
        for (index, (address, interface)) in instance.0.addresses.iter().enumerate() {
            let interface = interface.as_deref().unwrap_or_default();
            if !seen.insert((address, interface)) {
                continue;
            }
            if seen.len() > MAX_SERIES_PER_INSTANCE || found.len() >= MAX_SERIES {
                left_out += 1;
                continue;
            }
            let is_excluded = index >= instance.0.advertised_addresses;
            found.push(Vip { instance: *instance, address, interface, is_excluded });
        }
    }
    (found, left_out)
}
