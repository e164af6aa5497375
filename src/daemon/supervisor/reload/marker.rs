//! Implements `reload_file`: a file that exists while a reload is in progress.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use tracing::warn;
use vrrpd_model::config::GlobalDefs;

use crate::daemon::process::pid_paths::PidPaths;

/// The marker file of a reload, removed when dropped.
pub(crate) struct ReloadMarker(PathBuf);

impl ReloadMarker {
    /// Creates the marker file if `reload_file` is set. Without a path, it is placed next to the default pid
    /// file.
    pub(crate) fn create(global: &GlobalDefs) -> Option<Self> {
        let named = global.reload.marker.clone()?;
        let default_path = || PidPaths::defaults(global).daemon.with_extension("reload");
        let path = if named.as_os_str().is_empty() { default_path() } else { named };
        let mut options = fs::OpenOptions::new();
        let options = options.write(true).create(true).truncate(true).mode(0o644);
        match options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(&path) {
            Ok(_) => Some(Self(path)),
            Err(error) => {
                warn!("cannot create reload_file {}: {error}", path.display());
                None
            }
        }
    }
}

impl Drop for ReloadMarker {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_file(&self.0) {
            warn!("cannot remove reload_file {}: {error}", self.0.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::ReloadOptions;

    use super::*;

    #[test]
    fn the_file_is_there_as_long_as_the_reload() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("reloading");
        let reload = ReloadOptions { marker: Some(path.clone()), ..ReloadOptions::default() };
        let marker = ReloadMarker::create(&GlobalDefs { reload, ..GlobalDefs::default() });
        assert!(path.exists());
        drop(marker);
        assert!(!path.exists());
        assert!(ReloadMarker::create(&GlobalDefs::default()).is_none());
    }
}
