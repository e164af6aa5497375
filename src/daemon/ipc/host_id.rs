//! The host ID in the state file, the inventory and the IPVS undo log. Their monotonic times and kernel objects are
//! valid only in the boot and the network namespace that it identifies.

use std::fs;
use std::hash::Hasher as _;
use std::os::unix::fs::MetadataExt as _;

use siphasher::sip::SipHasher13;

/// Returns a hash of the boot ID and the network namespace, which is the same in every version of vrrpd.
pub(crate) fn host_id() -> u64 {
    let boot = fs::read("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = fs::metadata("/proc/self/ns/net").map(|metadata| (metadata.dev(), metadata.ino())).ok();
    hash(&boot, namespace)
}

/// The algorithm and its input are a stored format: they reproduce the hash of `(boot, namespace, "0.1.0")` that vrrpd
/// 0.1.0 computes. With any other value, a different version would leave the VIPs of a crashed daemon assigned.
fn hash(boot: &[u8], namespace: Option<(u64, u64)>) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(boot);
    hasher.write(b"\xff");
    hasher.write(&usize::from(namespace.is_some()).to_ne_bytes());
    if let Some((device, inode)) = namespace {
        hasher.write(&device.to_ne_bytes());
        hasher.write(&inode.to_ne_bytes());
    }
    hasher.write(b"0.1.0\xff");
    hasher.finish()
}

#[cfg(all(test, target_pointer_width = "64", target_endian = "little"))]
mod tests {
    use super::*;

    /// The expected values come from `DefaultHasher` in Rust 1.95, which vrrpd 0.1.0 uses.
    #[test]
    fn the_host_id_is_that_of_version_0_1_0() {
        let boot = b"0f2c9e6a-7b1d-4c58-9a3e-5d6f7a8b9c0d\n";
        assert_eq!(hash(boot, Some((4, 4_026_531_840))), 0x4b4f_2609_5616_15fa);
        assert_eq!(hash(boot, None), 0xd504_2ce6_f4b0_1765);
    }
}
