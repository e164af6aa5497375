//! Consumes a long `Vec` while releasing its memory.

/// Number of elements to consume between two reallocations that shrink the `Vec`.
const STEP: usize = 512;

/// An iterator that pops from a `Vec` and shrinks it as it goes, so that the results can reuse the memory.
/// Keeping all parsed blocks next to their validated copies would raise peak memory by half.
pub(super) struct ShrinkingDrain<T>(pub(super) Vec<T>);

impl<T> Iterator for ShrinkingDrain<T> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        let last = self.0.pop();
        if self.0.len().is_multiple_of(STEP) {
            self.0.shrink_to_fit();
        }
        last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yields_all_elements_and_releases_memory() {
        let mut list = ShrinkingDrain((0..10 * STEP).collect());
        for want in (0..10 * STEP).rev() {
            assert_eq!(list.next(), Some(want));
            assert!(list.0.capacity() <= want + STEP, "{} for {want}", list.0.capacity());
        }
        assert_eq!((list.next(), list.0.capacity()), (None, 0));
    }
}
