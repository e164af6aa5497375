//! The overrides that `vrrpd server` sets for real servers. They are kept in a runtime file, so a drained
//! server stays drained across reloads, crashes and restarts, until the override is removed or expires, or
//! the host reboots.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_control::{Outcome, RefusalReason, matches_server_name};
use vrrpd_model::config::Model;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{RealServerOverride, renamed_overrides, titles};

use crate::daemon::process::run_files::RunFile;

/// The JSON format of the override file, which other versions also read.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OverrideFile {
    #[serde(rename = "orders")]
    pub(crate) overrides: Vec<RealServerOverride>,
}

/// The current overrides of real servers, and their file.
#[derive(Debug, Default)]
pub(crate) struct ServerOverrides {
    file: Option<RunFile>,
    overrides: Vec<RealServerOverride>,
}

/// Why a `vrrpd server` command has not been accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum OverrideError {
    /// No virtual or real server has the given name. Holds the error message and a similar name, if any.
    Unknown(String, Option<String>),
    /// The override file could not be written.
    WriteFailed(String),
}

impl From<OverrideError> for Outcome {
    fn from(error: OverrideError) -> Self {
        match error {
            OverrideError::Unknown(message, did_you_mean) => {
                Self::Refused { why: RefusalReason::UnknownName, message, did_you_mean }
            }
            OverrideError::WriteFailed(error) => {
                Self::Failed(format!("cannot save the real server override, so nothing was changed: {error}"))
            }
        }
    }
}

impl ServerOverrides {
    /// Loads the real server overrides that a previous daemon has left. A damaged file is ignored, because
    /// using a drained server is better than using none.
    pub(crate) fn load(file: Option<RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        let read = || -> io::Result<_> {
            let Some(bytes) = file.read()? else { return Ok(Vec::new()) };
            Ok(serde_json::from_slice::<OverrideFile>(&bytes)?.overrides)
        };
        let overrides =
            read().inspect_err(|error| warn!("ignoring the real server overrides in {file}: {error}"));
        Self { file: Some(file), overrides: overrides.unwrap_or_default() }
    }

    pub(crate) fn all(&self) -> &[RealServerOverride] {
        &self.overrides
    }

    /// Resolves the names in a command to the canonical names of a virtual server and one of its real
    /// servers.
    pub(crate) fn resolve(
        model: &Model,
        server: &str,
        real: &str,
    ) -> Result<(String, String), OverrideError> {
        let servers: Vec<ServerNames> =
            titles(model).map(|(title, reals)| ServerNames { title, reals }).collect();
        let title = find_virtual_server(&servers, server)?;
        let real = find_real_server(&servers, title, real)?;
        Ok((title.to_owned(), real.to_owned()))
    }

    /// Sets or removes the override of a real server, and drops expired ones. Nothing changes if the file
    /// cannot be written.
    pub(crate) fn set(
        &mut self,
        now: Instant,
        (server, real): (&str, &str),
        entry: Option<RealServerOverride>,
    ) -> Result<(), OverrideError> {
        let is_kept = |old: &&RealServerOverride| {
            (old.server != server || old.real != real) && old.until.is_none_or(|until| until > now)
        };
        let overrides: Vec<_> = self.overrides.iter().filter(is_kept).cloned().chain(entry).collect();
        self.write(&overrides).map_err(|error| OverrideError::WriteFailed(error.to_string()))?;
        self.overrides = overrides;
        Ok(())
    }

    /// Copies the overrides of servers that a reload renames to their new names. Returns whether there were any.
    /// [`Self::retain_configured`] must follow, which drops the old names and writes the file.
    pub(crate) fn follow_renames(&mut self, old: &Model, new: &Model) -> bool {
        let copies = renamed_overrides(&self.overrides, old, new);
        for entry in &copies {
            info!("Real server {} keeps its override in {}: {entry}", entry.real, entry.server);
        }
        self.overrides.extend_from_slice(&copies);
        !copies.is_empty()
    }

    /// Drops the operator's overrides for real servers that are not in `model`. Returns whether any were dropped.
    pub(crate) fn retain_configured(&mut self, model: &Model) -> bool {
        let mut configured = std::collections::HashMap::<String, Vec<String>>::new();
        for (title, reals) in titles(model) {
            configured.entry(title).or_default().extend(reals);
        }
        let before = self.overrides.len();
        self.overrides.retain(|entry| {
            let stays = configured.get(&entry.server).is_some_and(|reals| reals.contains(&entry.real));
            if !stays {
                info!(
                    "Real server {} of {} is no longer configured; removing its override: {entry}",
                    entry.real, entry.server
                );
            }
            stays
        });
        let has_dropped = self.overrides.len() != before;
        if has_dropped && let Err(error) = self.write(&self.overrides) {
            warn!("cannot save the real server overrides: {error}");
        }
        has_dropped
    }

    /// Writes the file of real server overrides, or removes it if there are no overrides. It is on a tmpfs,
    /// so no `fsync` is needed.
    fn write(&self, overrides: &[RealServerOverride]) -> io::Result<()> {
        let file = self
            .file
            .as_ref()
            .ok_or_else(|| io::Error::other("no runtime directory is available for the file"))?;
        if overrides.is_empty() {
            file.remove();
            return Ok(());
        }
        let bytes = serde_json::to_vec(&OverrideFile { overrides: overrides.to_vec() })?;
        file.replace(&bytes).map(drop)
    }
}

/// The canonical names of a virtual server and its real servers.
struct ServerNames {
    title: String,
    reals: Vec<String>,
}

/// Returns the title of the only virtual server that `name` matches.
fn find_virtual_server<'a>(servers: &'a [ServerNames], name: &str) -> Result<&'a str, OverrideError> {
    let titles = servers.iter().map(|server| server.title.as_str());
    let mut matching = titles.clone().filter(|title| matches_server_name(title, name));
    let Some(title) = matching.next() else {
        let similar = nearest(name, titles).map(str::to_owned);
        return Err(OverrideError::Unknown(format!("unknown virtual server \"{name}\""), similar));
    };

    if let Some(other) = matching.find(|other| *other != title) {
        let message = format!("virtual server \"{name}\" is ambiguous: use {title} or {other}");
        return Err(OverrideError::Unknown(message, None));
    }
    Ok(title)
}

/// Returns the canonical name of the real server that `name` matches in the virtual server `title`.
fn find_real_server<'a>(
    servers: &'a [ServerNames],
    title: &str,
    name: &str,
) -> Result<&'a str, OverrideError> {
    // The IPv4 and the IPv6 service of a fwmark have the same title.
    let mut reals = Vec::new();
    for server in servers {
        if server.title == title {
            reals.extend(server.reals.iter().map(String::as_str));
        }
    }

    if let Some(real) = reals.iter().find(|real| matches_server_name(real, name)) {
        return Ok(real);
    }
    let similar = nearest(name, reals).map(str::to_owned);
    Err(OverrideError::Unknown(format!("unknown real server \"{name}\" in {title}"), similar))
}

#[cfg(test)]
mod tests;
