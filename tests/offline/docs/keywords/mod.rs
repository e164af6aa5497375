//! Generates `docs/reference/keywords.md` from the parser's keyword tables and the TOML files in this directory, and
//! verifies what those files state against the configuration reader.

mod entry;
mod keepalived;
mod lines;
mod page;
mod scaffold;
mod section;
mod verify;

pub(crate) use self::page::page;

/// Fails with all of `failures`, one on each line.
#[track_caller]
fn assert_none(failures: &[String]) {
    assert!(failures.is_empty(), "\n{}\n", failures.join("\n"));
}
