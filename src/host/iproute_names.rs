//! Reads iproute2's name databases, such as `rt_tables` and `rt_protos`.

use std::path::{Path, PathBuf};

use rustc_hash::FxHashMap;

/// The directories that contain iproute2's name databases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IprouteDirs {
    /// The administrator's directory (`iproute_etc_dir`).
    pub etc: PathBuf,
    /// The distribution's directory (`iproute_usr_dir`).
    pub usr: PathBuf,
}

impl Default for IprouteDirs {
    fn default() -> Self {
        const DISTRIBUTION_DIRS: [&str; 3] = ["/usr/share/iproute2", "/usr/lib/iproute2", "/etc/iproute2"];
        let usr = DISTRIBUTION_DIRS.into_iter().find(|directory| Path::new(directory).is_dir());
        Self { etc: "/etc/iproute2".into(), usr: usr.unwrap_or(DISTRIBUTION_DIRS[0]).into() }
    }
}

impl IprouteDirs {
    /// Reads the database `file`, preferring the administrator's copy, and the drop-ins (`file.d/*.conf`) of
    /// both directories. An administrator's drop-in hides the distribution's drop-in of the same name.
    pub(super) fn names(&self, file: &str) -> FxHashMap<String, u32> {
        let main = [self.etc.join(file), self.usr.join(file)].into_iter().find(|path| path.is_file());
        let mut names = main.map(|path| read_names(&path, parse_entry)).unwrap_or_default();
        let (etc, usr) = (self.etc.join(format!("{file}.d")), self.usr.join(format!("{file}.d")));
        let hidden = |path: &PathBuf| path.file_name().is_some_and(|name| etc.join(name).exists());
        for path in drop_ins(&usr).into_iter().filter(|path| usr == etc || !hidden(path)) {
            names.extend(read_names(&path, parse_entry));
        }
        for path in drop_ins(&etc) {
            names.extend(read_names(&path, parse_entry));
        }
        names
    }
}

/// Lists the `*.conf` files in a drop-in directory.
fn drop_ins(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_drop_in = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        !name.starts_with('.') && path.extension().is_some_and(|extension| extension == "conf")
    };
    entries.filter(is_drop_in).collect()
}

/// Parses a line of the form `NUMBER NAME`.
fn parse_entry(line: &str) -> Vec<(&str, u32)> {
    let mut words = line.split_ascii_whitespace();
    let number = words.next().and_then(|text| match text.strip_prefix("0x") {
        Some(hex) => u32::from_str_radix(hex, 16).ok(),
        None => text.parse().ok(),
    });
    number.and_then(|number| Some((words.next()?, number))).into_iter().collect()
}

/// Reads a name database with one entry per line and `#` comments. Returns an empty map if it cannot be read.
pub(super) fn read_names(path: &Path, names: fn(&str) -> Vec<(&str, u32)>) -> FxHashMap<String, u32> {
    let text = crate::files::text_of(path);
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default());
    lines.flat_map(names).map(|(name, number)| (name.to_owned(), number)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etc_takes_precedence_over_usr() {
        let directory = tempfile::tempdir().unwrap();
        let dirs = IprouteDirs { etc: directory.path().join("etc"), usr: directory.path().join("usr") };
        let write = |path: &str, text: &str| {
            let path = directory.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let listed = || {
            let mut names: Vec<String> = dirs.names("rt_tables").into_keys().collect();
            names.sort_unstable();
            names.join(" ")
        };
        assert_eq!(listed(), "");
        write("usr/rt_tables", "# tables\n77 blue # sky\n");
        assert_eq!(listed(), "blue");
        write("etc/rt_tables", "78 green\n");
        assert_eq!(listed(), "green");
        write("usr/rt_tables.d/a.conf", "79 red\n");
        write("usr/rt_tables.d/b.conf", "80 black\n");
        write("etc/rt_tables.d/b.conf", "81 white\n");
        write("etc/rt_tables.d/c.txt", "82 grey\n");
        assert_eq!(listed(), "green red white");
    }
}
