//! Finds the local systemd settings that concern `keepalived.service` and have no counterpart for `vrrpd.service`.

use std::path::{Path, PathBuf};

use super::files::{names_in, text_of};
use super::unit_syntax::{Assignment, assignments, drop_ins};

/// The directories for the administrator's units and for `systemctl set-property`.
const DIRECTORIES: [&str; 3] = ["/etc/systemd/system", "/etc/systemd/system.control", "/run/systemd/system"];
const KEEPALIVED: &str = "keepalived.service";
const VRRPD: &str = "vrrpd.service";

/// A line of a unit file or drop-in file. Its value is omitted, because `Environment=` may hold a password.
#[derive(Debug, PartialEq, Eq)]
pub struct UnitSetting {
    pub file: PathBuf,
    /// 0 for a link in a `.wants` or `.requires` directory.
    pub line: u32,
    pub key: String,
    /// Whether the line belongs to another unit and refers to keepalived's.
    pub is_reference: bool,
}

/// A parsed unit file or drop-in file.
struct UnitFile {
    /// The name of the unit that the file configures.
    unit: String,
    path: PathBuf,
    assignments: Vec<Assignment>,
}

impl UnitFile {
    fn read(unit: String, path: PathBuf) -> Self {
        let assignments = assignments(&text_of(&path));
        Self { unit, path, assignments }
    }
}

/// Returns the settings that are lost, or refer to the wrong unit, when `vrrpd.service` replaces `keepalived.service`.
pub fn keepalived_unit_settings() -> Vec<UnitSetting> {
    let mut settings = affected_assignments();
    settings.extend(lost_dependencies("wants", "Wants"));
    settings.extend(lost_dependencies("requires", "Requires"));
    settings
}

fn affected_assignments() -> Vec<UnitSetting> {
    let files: Vec<UnitFile> = DIRECTORIES.iter().map(Path::new).flat_map(unit_files).collect();
    let of_vrrpd: Vec<&Assignment> =
        files.iter().filter(|file| file.unit == VRRPD).flat_map(|file| &file.assignments).collect();

    let mut settings = Vec::new();
    for file in &files {
        for assignment in &file.assignments {
            if is_affected(&file.unit, assignment, &of_vrrpd) {
                settings.push(UnitSetting {
                    file: file.path.clone(),
                    line: assignment.line,
                    key: assignment.key.clone(),
                    is_reference: file.unit != KEEPALIVED,
                });
            }
        }
    }
    settings
}

/// Returns a setting named `key` for each link in `keepalived.service.SUFFIX` that `vrrpd.service.SUFFIX` lacks.
fn lost_dependencies(suffix: &str, key: &str) -> Vec<UnitSetting> {
    let of_vrrpd = dependency_links(VRRPD, suffix);
    let mut settings = Vec::new();
    for link in dependency_links(KEEPALIVED, suffix) {
        let is_copied = of_vrrpd.iter().any(|copy| copy.file_name() == link.file_name());
        if !is_copied {
            settings.push(UnitSetting { file: link, line: 0, key: key.to_owned(), is_reference: false });
        }
    }
    settings
}

/// Lists the links in all directories named `UNIT.SUFFIX`.
fn dependency_links(unit: &str, suffix: &str) -> Vec<PathBuf> {
    let mut links = Vec::new();
    for parent in DIRECTORIES {
        let directory = Path::new(parent).join(format!("{unit}.{suffix}"));
        for name in names_in(&directory) {
            links.push(directory.join(name));
        }
    }
    links
}

/// Returns the link that enables `keepalived.service`, if `vrrpd.service` is enabled too.
pub fn competing_unit_link() -> Option<PathBuf> {
    competing_link_in(Path::new(DIRECTORIES[0]))
}

fn competing_link_in(directory: &Path) -> Option<PathBuf> {
    let link_of = |unit: &str| {
        let link = directory.join("multi-user.target.wants").join(unit);
        // The link remains when the unit is masked, and dangles when its package is removed.
        let is_masked = directory.join(unit).read_link().is_ok_and(|target| target == Path::new("/dev/null"));
        (link.exists() && !is_masked).then_some(link)
    };
    link_of(VRRPD).and(link_of(KEEPALIVED))
}

fn is_affected(unit: &str, Assignment { key, value, .. }: &Assignment, of_vrrpd: &[&Assignment]) -> bool {
    let has_word = |word| value.split_whitespace().any(|one| one == word);
    let is_copy = |other: &&Assignment| {
        other.key == *key && other.value == value.replace("sbin/keepalived", "sbin/vrrpd")
    };
    match (unit, key.as_str()) {
        (VRRPD, _) | (_, "Description" | "Documentation") => false,
        (KEEPALIVED, _) => !value.is_empty() && !of_vrrpd.iter().any(is_copy),
        (_, "After" | "Before") => has_word(KEEPALIVED) && !has_word(VRRPD),
        _ => has_word(KEEPALIVED) || key.starts_with("Exec") && has_word("keepalived"),
    }
}

/// Reads the service files and the drop-in files in a directory.
fn unit_files(directory: &Path) -> Vec<UnitFile> {
    let mut files = Vec::new();
    for name in names_in(directory) {
        let path = directory.join(&name);
        if let Some(unit) = name.strip_suffix(".d") {
            for drop_in in drop_ins([path]) {
                files.push(UnitFile::read(unit.to_owned(), drop_in));
            }
        } else if name.ends_with(".service") && !path.is_symlink() {
            files.push(UnitFile::read(name, path));
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn units_compete_only_if_both_are_enabled_installed_and_not_masked() {
        for (first, second) in [(KEEPALIVED, VRRPD), (VRRPD, KEEPALIVED)] {
            let directory = tempfile::tempdir().unwrap();
            let root = directory.path();
            let wants = root.join("multi-user.target.wants");
            fs::create_dir(&wants).unwrap();
            fs::write(root.join("first"), "").unwrap();
            symlink("../first", wants.join(first)).unwrap();
            assert_eq!(competing_link_in(root), None, "{second} is disabled");
            symlink("../second", wants.join(second)).unwrap();
            assert_eq!(competing_link_in(root), None, "{second} is not installed");
            fs::write(root.join("second"), "").unwrap();
            assert_eq!(competing_link_in(root), Some(wants.join(KEEPALIVED)));
            symlink("/dev/null", root.join(second)).unwrap();
            assert_eq!(competing_link_in(root), None, "{second} is masked");
        }
    }
}
