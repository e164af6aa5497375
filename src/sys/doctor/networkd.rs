//! Finds the interfaces from which systemd-networkd removes addresses that it did not add.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use vrrpd_host::unit_syntax::{assignments, drop_ins};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::Interfaces;

use crate::kernel::networkd_file;

/// The prefixes of networkd's configuration directories, highest precedence first.
const PREFIXES: [&str; 4] = ["/etc", "/run", "/usr/local/lib", "/usr/lib"];
/// The values of `KeepConfiguration=` that cover the addresses of other programs.
const KEEPING_VALUES: [&str; 7] = ["yes", "y", "true", "t", "on", "1", "static"];

/// Returns the `.network` file of each managed interface that is known to lack `KeepConfiguration=`.
pub(super) fn files_without_keep_configuration(interfaces: &Interfaces) -> BTreeMap<IfIndex, String> {
    let managed =
        interfaces.all().into_iter().filter_map(|link| Some((link.index, networkd_file(link.index)?)));
    managed.filter(|(_, file)| keeps_addresses(Path::new(file)) == Some(false)).collect()
}

/// Returns `None` if the `.network` file or one of its drop-ins cannot be read.
fn keeps_addresses(file: &Path) -> Option<bool> {
    let name = file.file_name()?.to_str()?;
    let directories = PREFIXES.map(|prefix| format!("{prefix}/systemd/network/{name}.d").into());
    let mut files = vec![file.to_owned()];
    files.extend(drop_ins(directories).into_iter().filter(|path| path.is_file()));

    let mut keeps_addresses = false;
    for file in files {
        let text = fs::read_to_string(file).ok()?;
        for assignment in assignments(&text) {
            // Older versions of netplan write the former name of the setting.
            if matches!(assignment.key.as_str(), "KeepConfiguration" | "CriticalConnection") {
                keeps_addresses =
                    KEEPING_VALUES.iter().any(|value| value.eq_ignore_ascii_case(&assignment.value));
            }
        }
    }
    Some(keeps_addresses)
}
