//! Identifies an instance across reloads. Its name cannot do that, because a reload may rename instances or
//! swap their names.

use std::collections::HashMap;
use std::sync::Arc;

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpInstance;

/// Identifies a VRRP instance across reloads, even if it is renamed. Two identities are equal exactly when a
/// reload treats the instances as the same.
///
/// It is a digest, because the history stores an identity with every state change. It is stable between
/// versions, because the history survives an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Identity(u64);

impl Identity {
    /// Returns the identities of all instances of a configuration, in file order.
    pub fn of_all(instances: &[Arc<VrrpInstance>]) -> Vec<Self> {
        // Like the engine, distinguish instances that share a key by their position in the configuration.
        let mut occurrences = HashMap::new();
        let identify = |instance: &Arc<VrrpInstance>| {
            let key = instance.key();
            let occurrence: &mut u32 = occurrences.entry(key.clone()).or_default();
            *occurrence += 1;
            // Serializing to memory cannot fail.
            let digest = Md5::digest(postcard::to_stdvec(&(key, *occurrence)).unwrap_or_default());
            Self(digest.iter().take(8).fold(0, |value, byte| (value << 8) | u64::from(*byte)))
        };
        instances.iter().map(identify).collect()
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;

    fn identities(instances: &[(&str, u8)]) -> Vec<Identity> {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let instance = |(name, vrid): &(&str, u8)| {
            Arc::new(VrrpInstance::with_defaults(name, Vrid::new(*vrid).unwrap(), interval))
        };
        Identity::of_all(&instances.iter().map(instance).collect::<Vec<_>>())
    }

    #[test]
    fn identity_depends_on_the_key_but_not_on_name_or_position() {
        let before = identities(&[("a", 1), ("b", 2), ("c", 2)]);
        assert_ne!(before[1], before[2]);
        assert_eq!(identities(&[("a", 2), ("x", 2), ("b", 1)]), [before[1], before[2], before[0]]);
        assert!(!before.contains(&identities(&[("a", 3)])[0]));
    }
}
