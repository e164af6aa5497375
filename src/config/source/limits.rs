//! The limits of the preprocessor.
//!
//! Exceeding one of these limits makes the configuration unusable: a reload would otherwise remove the VIPs
//! that are defined after that point.

/// Maximum length of a line in bytes, excluding its comment and trailing whitespace. It also applies after
/// substitution.
pub(super) const MAX_LINE_BYTES: usize = 16_384;
/// Maximum length of a physical line in keepalived, which misreads a longer one but still starts.
pub(crate) const KEEPALIVED_MAX_LINE: usize = 1022;
/// Maximum nesting depth of includes.
pub(super) const MAX_INCLUDE_DEPTH: usize = 64;
/// Maximum combined nesting depth of includes, loops and multi-line values.
pub(super) const MAX_FRAMES: usize = 256;
/// Maximum total number of lines after expanding includes and loops, including definitions.
///
/// It is lower when fuzzing, because the fuzzer seeks out the slowest inputs.
pub(super) const MAX_LINES: u32 = if cfg!(fuzzing) { 1_000 } else { 4_000_000 };
/// Maximum total number of substitutions. One line may need a thousand, and a loop may produce a million
/// lines.
pub(super) const MAX_REFERENCES: u32 = if cfg!(fuzzing) { 20_000 } else { 3_000_000 };
/// Maximum total size of all files, counted each time they are read, plus substituted text. It bounds the
/// memory used by an include in a loop or by exponentially growing definitions.
pub(super) const MAX_BYTES: u64 = 256 << 20;
/// Estimated memory overhead of a substituted line in bytes.
pub(super) const LINE_OVERHEAD: u64 = 128;
/// Maximum number of nodes for which `--check-config` reads one configuration. The daemon has no such limit.
pub(super) const MAX_CONFIG_IDS: usize = 256;
