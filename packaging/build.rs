//! How the program is linked, and only the program: tests and examples want its symbols and line tables, which are five sixths
//! of it, and `cargo install` offers no other place to say so.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Set by who wants to see what runs.
const SYMBOLS: &str = "VRRPD_SYMBOLS";

fn main() {
    let link = |argument: &str| println!("cargo::rustc-link-arg-bins={argument}");
    let script = |name| {
        println!("cargo::rerun-if-changed=packaging/{name}");
        format!("-T{}/packaging/{name}", env::var("CARGO_MANIFEST_DIR").unwrap_or_default())
    };
    println!("cargo::rerun-if-env-changed={SYMBOLS}");
    if env::var_os(SYMBOLS).is_none() {
        link("-Wl,--strip-all");
    }
    // Ordering the functions of an unoptimised build takes the linker most of a minute, and gains nothing.
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        return;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    let order = script("order/functions.ld");
    if links_with(&order, &out).unwrap_or(false) {
        link(&order);
    } else {
        println!(
            "cargo::warning=this linker does not put functions in order: the daemon will take more memory"
        );
    }
    // The profile has no other name here: OUT_DIR is TARGET/PROFILE/build/PACKAGE/out.
    if out.ancestors().nth(3).is_some_and(|profile| profile.ends_with("dist")) {
        link(&script("no-unwinding.ld"));
    }
}

/// Tries it on an empty program: not every linker reads a script that adds to its own.
fn links_with(argument: &str, folder: &Path) -> Option<bool> {
    let source = folder.join("empty.rs");
    fs::write(&source, "fn main() {}").ok()?;
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let mut compiler = Command::new(env::var_os("RUSTC")?);
    compiler.arg(source).arg("--out-dir").arg(folder).arg("--target").arg(env::var_os("TARGET")?);
    compiler.args(flags.split('\x1f').filter(|flag| !flag.is_empty()));
    compiler.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    Some(compiler.arg(format!("-Clink-arg={argument}")).output().ok()?.status.success())
}
