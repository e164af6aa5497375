//! The runtime drop-in that orders a running unit before vrrpd's unit.
//!
//! systemd stops units in reverse order, so at shutdown it leaves the unit running until vrrpd has stopped it.

use std::collections::HashSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::error::Error;
use super::systemctl;

const DIRECTORY: &str = "/run/systemd/system";
const FILE_NAME: &str = "50-vrrpd.conf";
/// The unit name that is assumed when vrrpd does not run as a service.
const PACKAGED_UNIT: &str = "vrrpd.service";

/// Creates the systemd drop-in that keeps `unit` running at shutdown until vrrpd stops it, unless it exists.
pub(super) fn install(unit: &str) -> Result<(), Error> {
    let path = path(unit);
    if path.exists() {
        return Ok(());
    }
    let own_unit = own_unit();
    // systemd would break an ordering cycle by dropping one of its jobs, possibly the one that stops vrrpd.
    let text = if is_ordered_after(unit, &own_unit)? {
        format!(
            "# This unit is ordered after {own_unit}, so at shutdown systemd stops it before vrrpd can.\n"
        )
    } else {
        format!(
            "# vrrpd stops this unit at shutdown, and then removes this file.\n[Unit]\nBefore={own_unit}\n"
        )
    };
    let written = write(&path, &text).map_err(|source| Error::DropIn { path: path.clone(), source });
    written.and_then(|()| systemctl::daemon_reload()).inspect_err(|_| {
        // The next call must not mistake the file for one that systemd has loaded.
        let _ = delete(&path);
    })
}

/// Removes the drop-in of a unit, if it has one.
pub(super) fn remove(unit: &str) -> Result<(), Error> {
    let path = path(unit);
    match delete(&path) {
        Ok(()) => systemctl::daemon_reload(),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(source) => Err(Error::DropIn { path, source }),
    }
}

/// The systemd service that this process belongs to. vrrpd may run as `keepalived.service` or under a custom
/// name.
pub(super) fn own_unit() -> String {
    let control_groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    service_of(&control_groups).unwrap_or(PACKAGED_UNIT).to_owned()
}

fn service_of(control_groups: &str) -> Option<&str> {
    let paths =
        control_groups.lines().filter(|line| line.starts_with("0::") || line.contains(":name=systemd:"));
    paths.filter_map(|path| path.rsplit('/').next()).find(|name| name.ends_with(".service"))
}

/// Whether `unit` is ordered after `other`, directly or through further units.
fn is_ordered_after(unit: &str, other: &str) -> Result<bool, Error> {
    // Dependency lists use a unit's primary name, and `unit` may be an alias.
    let names = systemctl::property("Id", &[unit.to_owned()])?;
    let mut seen = HashSet::new();
    let mut later = vec![other.to_owned()];
    while !later.is_empty() {
        later = systemctl::property("Before", &later)?;
        later.retain(|unit| seen.insert(unit.clone()));
    }
    Ok(names.iter().any(|name| seen.contains(name)))
}

fn path(unit: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{unit}.d")).join(FILE_NAME)
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    fs::write(path, text)
}

fn delete(path: &Path) -> io::Result<()> {
    fs::remove_file(path)?;
    if let Some(directory) = path.parent() {
        // This fails, as intended, if the unit has other drop-ins.
        let _ = fs::remove_dir(directory);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_own_service_is_found_in_both_control_group_versions() {
        for (control_groups, expected) in [
            ("0::/system.slice/keepalived.service\n", Some("keepalived.service")),
            (
                "3:cpu:/other.service\n1:name=systemd:/system.slice/vrrpd@a.service\n0::/\n",
                Some("vrrpd@a.service"),
            ),
            ("0::/user.slice/user-0.slice/user@0.service/app.slice/shell.scope\n", None),
        ] {
            assert_eq!(service_of(control_groups), expected);
        }
    }
}
