//! The paths of the dump files.

use std::path::{Path, PathBuf};

use vrrpd_model::config::{DumpOptions, GlobalDefs};

/// A file that is written in response to a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DumpFile {
    /// `keepalived_parent.data`: the global settings, written by the supervisor.
    ParentData,
    /// `keepalived.data`: the configuration and state of VRRP instances.
    Data,
    /// `keepalived_check.data`: the configuration and state of virtual servers.
    CheckData,
    /// `keepalived_bfd.data`: the configuration and state of BFD sessions.
    BfdData,
    /// `keepalived.stats`: the counters of VRRP instances.
    Stats,
    /// `keepalived.json`: the configuration, state and counters of VRRP instances.
    Json,
}

impl DumpFile {
    /// Returns every path to which this dump is written. `directory` is the default directory.
    pub(super) fn paths(self, directory: &Path, global: &GlobalDefs) -> Vec<PathBuf> {
        let DumpOptions { state, stats, json, .. } = &global.dumps;
        let beside = |name: &str, other: &Option<String>| {
            let other = other.iter().map(|path| resolve(directory, path, name));
            std::iter::once(directory.join(name)).chain(other).collect()
        };
        match self {
            Self::Data => vec![data(directory, state, "", global)],
            Self::CheckData => vec![data(directory, state, "_check", global)],
            Self::BfdData => vec![data(directory, state, "_bfd", global)],
            Self::ParentData => vec![data(directory, state, "_parent", global)],
            Self::Stats => beside("keepalived.stats", stats),
            Self::Json => beside("keepalived.json", json),
        }
    }
}

/// The directory of the dump files without a usable `$TMPDIR`.
const FALLBACK_DIRECTORY: &str = "/tmp";

/// Returns `$TMPDIR` if it is an absolute path, else `/tmp`. The directory may not exist yet.
pub(crate) fn default_directory() -> PathBuf {
    let set = std::env::var_os("TMPDIR").map(PathBuf::from);
    set.filter(|directory| directory.is_absolute()).unwrap_or_else(|| FALLBACK_DIRECTORY.into())
}

/// Returns `preferred` if it is a directory, else `/tmp`.
pub(super) fn existing_directory(preferred: PathBuf) -> PathBuf {
    if preferred.is_dir() { preferred } else { FALLBACK_DIRECTORY.into() }
}

/// Resolves a configured path against `directory`. If it ends with `/`, the file name `default` is appended.
fn resolve(directory: &Path, path: &str, default: &str) -> PathBuf {
    let path = directory.join(path);
    if path.as_os_str().as_encoded_bytes().ends_with(b"/") { path.join(default) } else { path }
}

/// Returns the path of a `.data` dump file. `suffix` is inserted before the extension, followed by the
/// network namespace and instance name if the configuration asks for them.
fn data(directory: &Path, state: &Option<String>, suffix: &str, global: &GlobalDefs) -> PathBuf {
    let default = "keepalived.data";
    let path =
        state.as_ref().map_or_else(|| directory.join(default), |path| resolve(directory, path, default));
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, extension) = name.rfind('.').map_or((&*name, ""), |dot| name.split_at(dot));
    let place = global.dumps.use_instance.then(|| global.place.suffix().replacen('_', ".", 1));
    path.with_file_name(format!("{stem}{suffix}{}{extension}", place.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::Place;

    use super::*;

    fn paths(file: DumpFile, dumps: DumpOptions, namespace: Option<&str>, instance: Option<&str>) -> String {
        let name = |name: Option<&str>| name.map(str::to_owned);
        let place = Place { net_namespace: name(namespace), instance: name(instance), ..Place::default() };
        let global = GlobalDefs { dumps, place, ..GlobalDefs::default() };
        let paths = file.paths(Path::new("/tmp"), &global);
        paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn dumps_are_where_keepalived_writes_them() {
        use DumpFile::{CheckData, Data, Json, ParentData, Stats};
        let state = |path: &str| DumpOptions { state: Some(path.to_owned()), ..DumpOptions::default() };
        let named = |options| DumpOptions { use_instance: true, ..options };
        let default = DumpOptions::default;
        let cases = [
            (Data, default(), None, None, "/tmp/keepalived.data"),
            (ParentData, default(), None, None, "/tmp/keepalived_parent.data"),
            (CheckData, default(), None, None, "/tmp/keepalived_check.data"),
            (Stats, default(), None, None, "/tmp/keepalived.stats"),
            (Json, default(), None, Some("b"), "/tmp/keepalived.json"),
            (Data, state("other.txt"), None, None, "/tmp/other.txt"),
            (ParentData, state("other.txt"), None, None, "/tmp/other_parent.txt"),
            (ParentData, state("/run/x/"), None, None, "/run/x/keepalived_parent.data"),
            (ParentData, state("/run.d/x"), None, None, "/run.d/x_parent"),
            (Data, default(), Some("lr-a"), Some("b"), "/tmp/keepalived.data"),
            (Data, named(default()), Some("lr-a"), None, "/tmp/keepalived.lr-a.data"),
            (Data, named(default()), Some("lr-a"), Some("b"), "/tmp/keepalived.lr-a_b.data"),
            (ParentData, named(state("other.txt")), None, Some("inst"), "/tmp/other_parent.inst.txt"),
            (Data, named(default()), None, None, "/tmp/keepalived.data"),
        ];
        for (file, options, namespace, instance, want) in cases {
            let case = format!("{file:?} {options:?} {namespace:?} {instance:?}");
            assert_eq!(paths(file, options, namespace, instance), want, "{case}");
        }
    }

    #[test]
    fn a_default_directory_that_is_no_directory_is_replaced() {
        for (preferred, want) in [("/etc", "/etc"), ("/etc/passwd", "/tmp"), ("/nonexistent", "/tmp")] {
            assert_eq!(existing_directory(preferred.into()), Path::new(want));
        }
    }

    #[test]
    fn configured_stats_and_json_paths_are_written_in_addition_to_the_defaults() {
        let options = DumpOptions {
            stats: Some("/run/s".to_owned()),
            json: Some("j".to_owned()),
            ..DumpOptions::default()
        };
        assert_eq!(paths(DumpFile::Stats, options.clone(), None, None), "/tmp/keepalived.stats /run/s");
        assert_eq!(paths(DumpFile::Json, options, None, None), "/tmp/keepalived.json /tmp/j");
    }
}
