//! Random numbers for identifiers, temporary file names and jitter.

use std::hash::{BuildHasher, RandomState};

/// Returns a random number. Do not use it for keys: early in the boot, the kernel's generator may not be seeded yet.
pub fn random_u64() -> u64 {
    // The standard library seeds `RandomState` from the kernel without waiting for entropy. The getrandom crate always
    // waits, which could stall BFD or the health checks of a virtual machine that has just booted.
    RandomState::new().hash_one(())
}
