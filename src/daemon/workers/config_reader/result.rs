//! The result of reading the configuration, and the checks of whether a running daemon can switch to it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tracing::{error, warn};
use vrrpd_config::{BaseModel, ConfigDiagnostic, Problem, ServerUpdate, Severity, Sources};
use vrrpd_model::config::{GlobalDefs, InstanceKey, Model, Place, TimedCommand, VrrpInstance};
use vrrpd_sys::notify::Envelope;
use vrrpd_sys::script::ScriptPermissions;

use crate::daemon::ipc::config_errors::ConfigErrors;
use crate::daemon::ipc::split_model::SplitModel;
use crate::daemon::ipc::vrrp::{PackedServer, PackedServers};
use crate::daemon::process::account::Account;
use crate::exit::Exit;

/// A usable configuration, with the users and paths of its scripts resolved on this host.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LoadedConfig {
    /// The configuration without its virtual servers.
    pub(crate) model: SplitModel,
    pub(crate) servers: PackedServers,
    pub(crate) permissions: ScriptPermissions,
    pub(crate) envelope: Envelope,
    pub(crate) errors: ConfigErrors,
    pub(crate) sources: Arc<Sources>,
    /// The user for the unprivileged processes, if it exists.
    pub(crate) account: Option<Account>,
}

/// The result of reading the configuration, whether or not that is usable.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadResult {
    /// The configuration, except for its virtual servers. Of a rejected configuration, only the global settings are
    /// kept.
    config: LoadedConfig,
    servers: Vec<Server>,
    /// Names and keys of the instances whose authentication is unusable.
    unusable_authentication: Vec<(String, InstanceKey)>,
    refusal: Option<Refusal>,
    /// The warnings and errors in file order.
    messages: Vec<Message>,
}

/// A warning or error, as it is logged and as it is sent to `vrrpd reload`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message {
    logged: String,
    reply: String,
    /// Whether it caused the configuration to be rejected.
    pub(super) is_reason: bool,
}

impl Message {
    pub(super) fn of(diagnostic: ConfigDiagnostic<'_>, severity: Severity) -> Self {
        let logged = Problem { severity, ..diagnostic.problem().clone() }.to_string();
        Self { logged, reply: diagnostic.reply_line(severity), is_reason: false }
    }

    pub(super) fn warning(text: String) -> Self {
        Self { logged: text.clone(), reply: text, is_reason: false }
    }
}

/// A virtual server as the configuration reader returns it: newly parsed, or unchanged.
#[derive(Debug, Serialize, Deserialize)]
enum Server {
    New(PackedServer),
    /// The virtual server is identical to the one at this index in the running configuration.
    Unchanged(u32),
}

/// Why a configuration is rejected, and the exit status that this causes at startup.
pub(super) type Refusal = (UnusableConfig, u8);

/// Why a configuration is not used.
#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum UnusableConfig {
    /// The configuration has errors, each of which is logged separately.
    #[error("the configuration has errors")]
    Invalid,
    /// The configuration could run, but has these errors, which the running one does not have.
    #[error(
        "the configuration has new errors: {0}. Correct them, or run `vrrpd reload --force` to apply it anyway"
    )]
    NewErrors(String),
    /// `reload_check_config` is set and the configuration has problems, which have been written to this file.
    #[error("New config failed validation, see {0} for details")]
    ValidationFailed(String),
    #[error("the configuration is empty")]
    Empty,
    /// The host lacked resources while the configuration was read, so another attempt may succeed.
    #[error("cannot validate the configuration, because the host is {0}")]
    Shortage(String),
    #[error(
        "`net_namespace`, `net_namespace_ipvs`, `instance` and `disable_local_igmp` cannot be changed by a reload; \
         restart vrrpd instead"
    )]
    NeedsRestart,
    #[error("the authentication settings of vrrp_instance `{0}` are invalid and would put it in FAULT")]
    Authentication(String),
    /// Files of the running configuration still exist, but would be skipped. The text names them and the repair.
    #[error("{0}, or run `vrrpd reload --force` to drop those settings")]
    SkipsFiles(String),
}

impl ReadResult {
    /// Looks up the users and paths of the scripts in a parsed configuration, and serializes its large parts.
    pub(super) fn new(
        model: Model,
        servers: Vec<ServerUpdate>,
        refusal: Option<Refusal>,
        messages: Vec<Message>,
        errors: ConfigErrors,
        sources: Sources,
    ) -> Self {
        // A virtual server with a script is never skipped.
        let permissions =
            ScriptPermissions::with_servers(&model, servers.iter().filter_map(ServerUpdate::parsed));
        let envelope = Envelope::new(&model.global);
        let pack = |update| match update {
            ServerUpdate::Parsed(server, fingerprint) => Server::New(PackedServer::new(&server, fingerprint)),
            ServerUpdate::Unchanged(index) => Server::Unchanged(index),
        };
        let servers = servers.into_iter().map(pack).collect();
        let unusable = model.instances.iter().filter(|instance| instance.authentication_unusable);
        let unusable_authentication =
            unusable.map(|instance| (instance.name.clone(), instance.key())).collect();
        let model = SplitModel::new(BaseModel::new(model));
        // Last, because a lookup that has timed out may hold a lock that other lookups need.
        let account = Account::look_up();
        let config = LoadedConfig {
            model,
            servers: PackedServers::new(),
            permissions,
            envelope,
            errors,
            sources: sources.into(),
            account,
        };
        Self { config, servers, unusable_authentication, refusal, messages }
    }

    /// Returns the global settings, which apply to the daemon's startup even if the configuration is then rejected.
    pub(crate) fn global(&self) -> &GlobalDefs {
        self.config.model.global()
    }

    /// Returns the `startup_script`, if there is one, and the permissions to run it with.
    pub(crate) fn startup_script(&mut self) -> Option<(&TimedCommand, &mut ScriptPermissions)> {
        Some((self.config.model.global().process.startup.as_ref()?, &mut self.config.permissions))
    }

    /// Whether the configuration was rejected because of a resource shortage, so that reading it again may succeed.
    pub(crate) fn hit_shortage(&self) -> bool {
        matches!(self.refusal, Some((UnusableConfig::Shortage(_), _)))
    }

    pub(crate) fn errors(&self) -> &ConfigErrors {
        &self.config.errors
    }

    pub(crate) fn sources(&self) -> &Sources {
        &self.config.sources
    }

    /// Returns the configuration's warnings and errors, one per line.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.messages.iter().map(|message| message.logged.clone()).collect()
    }

    /// Returns the warnings and errors without secrets, each with a line end.
    pub(crate) fn reply_text(&self) -> String {
        self.messages.iter().flat_map(|message| [&message.reply, "\n"]).collect()
    }

    /// Logs the problems and accepts the configuration for a start if keepalived would. An error is the exit status.
    pub(crate) fn for_start(self) -> Result<LoadedConfig, Exit> {
        self.log();
        if let Some((_, status)) = self.refusal {
            error!(
                "cannot start because of errors in the configuration (exit status {status}); `vrrpd -t` lists them"
            );
            return Err(status.into());
        }
        Ok(self.complete(&[]))
    }

    /// Accepts a newly read configuration for a reload or an upgrade. The arguments describe the running configuration;
    /// unchanged virtual servers are taken from `servers`.
    ///
    /// # Errors
    /// The configuration is unusable, changes a setting in `place` (which needs a restart), or has invalid
    /// authentication that would put a running instance in FAULT. Instances that are new or already in FAULT for that
    /// reason cause no error.
    pub(crate) fn for_reload(
        self,
        place: &Place,
        servers: &[PackedServer],
        instances: impl FnOnce() -> Vec<Arc<VrrpInstance>>,
    ) -> Result<LoadedConfig, UnusableConfig> {
        if let Some((rejection, _)) = self.refusal {
            return Err(rejection);
        }
        if self.global().place != *place {
            return Err(UnusableConfig::NeedsRestart);
        }
        if !self.unusable_authentication.is_empty()
            && let Some(instance) = instances().iter().find(|running| self.breaks_authentication(running))
        {
            return Err(UnusableConfig::Authentication(instance.name.clone()));
        }
        Ok(self.complete(servers))
    }

    fn breaks_authentication(&self, running: &VrrpInstance) -> bool {
        let running_key = running.key();
        let is_same = |(name, key): &(String, InstanceKey)| *name == running.name || *key == running_key;
        !running.authentication_unusable && self.unusable_authentication.iter().any(is_same)
    }

    /// Adds the virtual servers to the configuration, taking the unchanged ones from `running`.
    fn complete(self, running: &[PackedServer]) -> LoadedConfig {
        let resolve = |server| match server {
            Server::New(server) => server,
            Server::Unchanged(index) => running[index as usize].clone(),
        };
        LoadedConfig { servers: self.servers.into_iter().map(resolve).collect(), ..self.config }
    }

    pub(crate) fn log(&self) {
        for Message { logged, is_reason, .. } in &self.messages {
            if *is_reason { error!("{logged}") } else { warn!("{logged}") }
        }
    }
}
