//! All that `docs/performance.md` compares with keepalived, one example after the other.
//!
//! `KEEPALIVED=PATH VRRPD=PATH cargo run --release --example performance [quick]`, as root. Without `VRRPD` the program that
//! packages ship is built first. `quick` leaves out a thousand instances and more, load balancing and BFD.

mod lan;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use lan::{QUICK, say};

/// Examples with their words.
const ALL: &[&str] =
    &["steady", "steady here", "latency", "reaction", "footprint", "check_speed", "balancing", "sessions 10"];
const SOME: &[&str] = &["steady quick", "latency 5", "reaction 5", "footprint quick", "check_speed"];

fn main() -> ExitCode {
    lan::daemon_or("performance", |first| match first.as_deref() {
        None => measure(ALL),
        Some(QUICK) => measure(SOME),
        Some(other) => Err(io::Error::other(format!("`{other}` is not known here, only `{QUICK}`"))),
    })
}

fn measure(examples: &[&str]) -> io::Result<()> {
    // The build takes minutes: what is missing is said before.
    if !nix::unistd::geteuid().is_root() {
        return Err(io::Error::other("it makes network namespaces, which needs root"));
    }
    lan::contest::keepalived()?;
    let this = std::env::current_exe()?;
    let vrrpd = std::env::var_os("VRRPD").map_or_else(|| shipped(&this), |given| Ok(given.into()))?;
    let names = examples.iter().filter_map(|example| example.split(' ').next());
    build(names.flat_map(|name| ["--example", name]).chain(["--release"]))?;
    for example in examples {
        say(&format!("\n== {example}"))?;
        let mut words = example.split(' ');
        let program = this.with_file_name(words.next().unwrap_or_default());
        run(Command::new(program).args(words).env("VRRPD", &vrrpd))?;
    }
    Ok(())
}

fn shipped(this: &Path) -> io::Result<PathBuf> {
    build(["--profile", "dist"])?;
    Ok(this.with_file_name("../../dist/vrrpd"))
}

fn build<'w>(what: impl IntoIterator<Item = &'w str>) -> io::Result<()> {
    run(Command::new(env!("CARGO")).current_dir(env!("CARGO_MANIFEST_DIR")).arg("build").args(what))
}

fn run(command: &mut Command) -> io::Result<()> {
    let status = command.status()?;
    let failed = || io::Error::other(format!("{}: {status}", command.get_program().display()));
    status.success().then_some(()).ok_or_else(failed)
}
