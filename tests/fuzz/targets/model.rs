//! Fuzzes the configuration reader: any input yields a `Model` or problems, which can be printed in every
//! format.
#![no_main]

use libfuzzer_sys::fuzz_target;
use vrrpd::cli::{MessageFormat, render_problems};

fuzz_target!(|bytes: &[u8]| {
    let reading = vrrpd_config::invariants::model_or_problems(bytes);
    // Print only the first problems; otherwise an input full of errors would spend all its time on rendering.
    let first = &reading.problems[..reading.problems.len().min(5)];
    for format in [MessageFormat::Human, MessageFormat::Short, MessageFormat::Json] {
        assert_eq!(render_problems(first, format, false).is_empty(), first.is_empty());
    }
});
