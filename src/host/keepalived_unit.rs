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

/// Returns the settings that are lost, or refer to the wrong unit, when `vrrpd.service` replaces `keepalived.service`.
pub fn keepalived_unit_settings() -> Vec<UnitSetting> {
    let files = DIRECTORIES.iter().map(Path::new).flat_map(unit_files);
    let files: Vec<_> = files.map(|(unit, file)| (unit, assignments(&text_of(&file)), file)).collect();
    let of_vrrpd = files.iter().filter(|(unit, ..)| unit == VRRPD).flat_map(|(_, lines, _)| lines);
    let of_vrrpd: Vec<_> = of_vrrpd.collect();
    let mut settings = Vec::new();
    for (unit, lines, file) in &files {
        settings.extend(lines.iter().filter(|one| is_affected(unit, one, &of_vrrpd)).map(|one| {
            UnitSetting {
                file: file.clone(),
                line: one.line,
                key: one.key.clone(),
                is_reference: unit != KEEPALIVED,
            }
        }));
    }
    for (suffix, key) in [("wants", "Wants"), ("requires", "Requires")] {
        let links = |unit| {
            let directories = DIRECTORIES.map(|one| Path::new(one).join(format!("{unit}.{suffix}")));
            directories.into_iter().flat_map(|one| names_in(&one).into_iter().map(move |name| one.join(name)))
        };
        let lost =
            links(KEEPALIVED).filter(|one| links(VRRPD).all(|copy| copy.file_name() != one.file_name()));
        settings.extend(lost.map(|file| UnitSetting {
            file,
            line: 0,
            key: key.to_owned(),
            is_reference: false,
        }));
    }
    settings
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

/// Lists the service files and the drop-in files in a directory, each with the name of its unit.
fn unit_files(directory: &Path) -> Vec<(String, PathBuf)> {
    let mut files = Vec::new();
    for name in names_in(directory) {
        let path = directory.join(&name);
        if let Some(unit) = name.strip_suffix(".d") {
            files.extend(drop_ins([path]).into_iter().map(|file| (unit.to_owned(), file)));
        } else if name.ends_with(".service") && !path.is_symlink() {
            files.push((name, path));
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
