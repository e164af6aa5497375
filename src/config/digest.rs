//! A hash of configuration text that is the same in every version, so that an upgrade can detect an edit.

/// An odd multiplier: 2^64 divided by the golden ratio.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// Hashes a sequence of texts. The hash is not cryptographic, so it is as confidential as the texts.
///
/// Different versions compare their results in an upgrade. The algorithm must therefore never change, which `std` and
/// `rustc-hash` do not guarantee for theirs.
pub fn digest<'t>(texts: impl IntoIterator<Item = &'t str>) -> u64 {
    let mix = |hash: u64, word: u64| (hash ^ word).wrapping_mul(MULTIPLIER).rotate_left(29);
    let mut hash = 0;
    for text in texts {
        let (words, rest) = text.as_bytes().as_chunks::<8>();
        hash = mix(hash, text.len() as u64);
        hash = words.iter().map(|word| u64::from_le_bytes(*word)).fold(hash, mix);
        hash = rest.iter().map(|byte| u64::from(*byte)).fold(hash, mix);
    }
    hash
}

#[cfg(test)]
mod tests {
    use super::digest;

    #[test]
    fn the_algorithm_is_stable() {
        assert_eq!(digest(["global_defs {", "}"]), 0x6a80_a4dd_395f_567a);
    }
}
