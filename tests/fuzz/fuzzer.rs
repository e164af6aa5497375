//! The libFuzzer program that `run.sh` builds. `FUZZ_TARGET` selects the target.
#![no_main]

mod json_mutation;
mod targets;

use std::sync::LazyLock;

use libfuzzer_sys::{fuzz_mutator, fuzz_target, fuzzer_mutate};

static TARGET: LazyLock<targets::Run> = LazyLock::new(|| {
    targets::format_log_messages();
    let wanted = std::env::var("FUZZ_TARGET").expect("FUZZ_TARGET is set");
    targets::ALL.into_iter().find(|(name, _)| *name == wanted).expect("FUZZ_TARGET names a target").1
});

fuzz_target!(|input: &[u8]| TARGET(input));

fuzz_mutator!(|buffer: &mut [u8], size: usize, max_size: usize, seed: u32| {
    let mutant = seed.is_multiple_of(2).then(|| json_mutation::mutate(&buffer[..size], seed)).flatten();
    match mutant.filter(|mutant| mutant.len() <= max_size) {
        Some(mutant) => {
            buffer[..mutant.len()].copy_from_slice(&mutant);
            mutant.len()
        }
        None => fuzzer_mutate(buffer, size, max_size),
    }
});
