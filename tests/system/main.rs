//! The tests that need root. `tests/run.sh` installs their peers and runs them; plain `cargo test` does not.
//!
//! `SUBJECT=vrrpd|keepalived` selects the program under test (default: the vrrpd of this build).
//! `PEER=vrrpd|PATH` selects the peer (default: `KEEPALIVED=PATH`, or else the keepalived on `PATH`).
//! `harness::known_differences` lists the tests that keepalived cannot pass.
//!
//! To keep the tests free of races:
//! - Wait for every effect separately. A log line, an advert and an address change do not arrive in a fixed
//!   order.
//! - Do not retry. A measurement may be repeated only if an event was late, and a `stall::StallProbe` shows
//!   that the machine stalled at that time.
//! - Put a test into a module named `exclusive` if it occupies a CPU, changes thousands of addresses or
//!   measures time to less than 200 ms. cargo-nextest runs those one at a time. All namespaces share the
//!   kernel's RTNL lock, so a test that holds it delays the address changes of every other test.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "test code"
)]

mod compat;
mod daemon;
mod guest;
mod harness;
mod kernel;
mod root;
