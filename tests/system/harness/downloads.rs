//! Locates the programs that `tests/setup/all.sh` has downloaded or built. No test downloads anything.

use std::env;
use std::path::{Path, PathBuf};

/// The commit of the last release, which `tests/setup/released.sh` also names.
const LAST_RELEASE: &str = "27faaa65";

/// Returns the path of `name` in the download directory. Panics if it does not exist.
pub(crate) fn path(name: &str) -> PathBuf {
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(target).join("downloads").join(name);
    assert!(path.exists(), "{} is missing; run tests/setup/all.sh", path.display());
    path
}

/// Returns the vrrpd of the last release. The calling test must be in a module named `last_release`, by which
/// `tests/run.sh` selects it.
pub(crate) fn last_release() -> PathBuf {
    path(&format!("vrrpd-{LAST_RELEASE}/vrrpd"))
}
