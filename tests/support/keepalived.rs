//! Locates the keepalived that vrrpd is compared with.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::find;

/// Returns the keepalived that the variable `KEEPALIVED` names, or else the one in `PATH`.
pub fn path() -> io::Result<PathBuf> {
    let name = std::env::var_os("KEEPALIVED").unwrap_or_else(|| "keepalived".into());
    let missing =
        || io::Error::other(format!("{} not found; install keepalived or set KEEPALIVED", name.display()));
    find(&name).ok_or_else(missing)
}

/// The keepalived releases for which the tests have expected results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// keepalived 2.2.7, the version in Debian 12.
    Debian12,
    /// keepalived 2.4.3, the version that vrrpd is compatible with.
    Reference,
}

impl Release {
    /// Returns the release of the keepalived binary at `path`. Panics unless it is 2.4.3 or 2.2.7.
    pub fn of(path: &Path) -> Self {
        match version(path) {
            [2, 4, 3] => Self::Reference,
            [2, 2, 7] => Self::Debian12,
            other => panic!("{} has version {other:?}, but this test needs 2.2.7 or 2.4.3", path.display()),
        }
    }
}

/// Whether the keepalived binary at `path` is older than version 2.4.
pub fn is_before_2_4(path: &Path) -> bool {
    version(path) < [2, 4, 0]
}

/// The optional features with which a keepalived binary was built, such as `SNMP_RFCV3`.
pub struct BuildOptions(Vec<String>);

impl BuildOptions {
    /// Reads the options from the output of `keepalived -v`.
    pub fn of(path: &Path) -> Self {
        let text = version_text(path);
        let options = text.lines().find_map(|line| line.strip_prefix("Config options:"));
        let options = options.unwrap_or_else(|| panic!("{} prints no build options: {text}", path.display()));
        Self(options.split_whitespace().map(str::to_owned).collect())
    }

    pub fn contains(&self, option: &str) -> bool {
        self.0.iter().any(|built| built == option)
    }

    pub fn contains_all<'a>(&self, options: impl IntoIterator<Item = &'a str>) -> bool {
        options.into_iter().all(|option| self.contains(option))
    }
}

fn version(path: &Path) -> [u32; 3] {
    let text = version_text(path);
    let mut numbers = text.split(|c: char| !c.is_ascii_digit()).filter_map(|number| number.parse().ok());
    [(); 3].map(|()| numbers.next().unwrap_or_else(|| panic!("{} prints no version: {text}", path.display())))
}

fn version_text(path: &Path) -> String {
    let output = Command::new(path).arg("-v").output();
    let output = output.unwrap_or_else(|error| panic!("cannot run {}: {error}", path.display()));
    String::from_utf8_lossy(&output.stderr).into_owned()
}
