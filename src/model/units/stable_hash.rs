//! A hash that is identical in every version, for values that are stored and read back after an upgrade.

/// Computes the 64-bit FNV-1a hash of `bytes`.
pub fn stable_hash(bytes: impl IntoIterator<Item = u8>) -> u64 {
    let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.into_iter().fold(0xcbf2_9ce4_8422_2325, mix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_the_published_test_vectors() {
        let numbers = ["a", "foobar"].map(|text| stable_hash(text.bytes()));
        assert_eq!(numbers, [0xaf63_dc4c_8601_ec8c, 0x8594_4171_f739_67e8]);
    }
}
