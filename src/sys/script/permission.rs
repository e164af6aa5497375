//! Decides which commands of a configuration may run, and as which user. This happens once, outside the
//! workers' event loops.

use std::borrow::Cow;
use std::fmt;
use std::path::PathBuf;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_host::{AccountError, BadProgram, Identity, Program, find_program};
use vrrpd_model::config::{
    Account, Command, Fifo, GlobalDefs, Model, NotifyScripts, Test, TimedCommand, VirtualServer,
};

/// The shell that runs scripts without a `#!` line.
pub(super) const SHELL: &str = "/bin/sh";

/// A script or agent that is allowed to run, with its resolved path and user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptPermission {
    #[serde(with = "vrrpd_host::any_path")]
    pub program: PathBuf,
    /// The program's `argv[0]`, on which multi-call binaries such as busybox depend.
    #[serde(with = "vrrpd_host::any_path")]
    pub called: PathBuf,
    /// The user and groups that the script runs as.
    pub identity: Identity,
    /// Whether the program is a service or fence agent, which runs in the environment that Pacemaker would
    /// provide.
    #[serde(skip)]
    pub(super) is_agent: bool,
}

impl ScriptPermission {
    /// Allows a resource agent or fence agent to run as the daemon's user.
    pub(super) fn for_agent(program: PathBuf) -> Self {
        Self { called: program.clone(), program, identity: Identity::own(), is_agent: true }
    }
}

/// For each script of a configuration, its resolved path and user, or the reason why it is disabled.
///
/// User databases such as LDAP may be slow, so scripts are validated in advance and the results are sent to
/// the workers with the configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ScriptPermissions {
    /// The `script_user` setting: the default account for scripts.
    default_account: Option<Account>,
    /// The user and groups for scripts that configure no user; `None` until such a script is found.
    default: Option<Result<Identity, AccountError>>,
    script_security: bool,
    supplementary_groups: bool,
    strict_script_exec: bool,
    /// `use_symlink_paths`: execute a script by its configured path instead of the resolved one.
    symlink_paths: bool,
    known: FxHashMap<Command, Result<ScriptPermission, BadProgram>>,
    /// The log line for each disabled command. It names the first keyword that has the command.
    warnings: Vec<String>,
    /// The validation results for `startup_script` and `shutdown_script`, which no worker runs.
    of_daemon: FxHashMap<Command, Result<ScriptPermission, BadProgram>>,
    /// The resolved users of commands and owners of FIFOs.
    accounts: FxHashMap<Account, Result<Identity, AccountError>>,
    /// The users of the allowed track scripts and notify scripts of VRRP instances.
    vrrp_users: FxHashSet<Identity>,
}

impl ScriptPermissions {
    /// Validates every script in `model`, and resolves every user account that `model` names.
    pub fn of(model: &Model) -> Self {
        Self::with_servers(model, &model.virtual_servers)
    }

    /// Validates the scripts of `model` and of the separately stored virtual `servers`. See [`Self::of`].
    pub fn with_servers<'m>(model: &'m Model, servers: impl IntoIterator<Item = &'m VirtualServer>) -> Self {
        let mut permissions = Self::without_commands(&model.global);
        for script in &model.scripts {
            if let Some(command) = executed(&script.test) {
                permissions.add(&command, format_args!("vrrp_script {}: script", script.name));
            }
        }
        for instance in &model.instances {
            for (keyword, command) in notify_commands(&instance.notify) {
                permissions.add(command, format_args!("vrrp_instance {}: {keyword}", instance.name));
            }
        }
        for group in &model.sync_groups {
            for (keyword, command) in notify_commands(&group.notify) {
                permissions.add(command, format_args!("vrrp_sync_group {}: {keyword}", group.name));
            }
        }
        permissions.vrrp_users =
            permissions.known.values().flatten().map(|one| one.identity.clone()).collect();

        for fifo in &model.global.fifos {
            if let Some(command) = &fifo.reader {
                permissions.add(command, reader_keyword(fifo));
            }
        }
        // Validation has already reported and removed those that cannot run.
        for command in servers.into_iter().flat_map(VirtualServer::commands) {
            permissions.add(command, "virtual_server: script");
        }

        let process = &model.global.process;
        for TimedCommand { command, .. } in process.startup.iter().chain(&process.shutdown) {
            permissions.resolve_account(command.account.as_ref());
            let result = permissions.decide(command);
            permissions.of_daemon.insert(command.clone(), result);
        }
        for fifo in &model.global.fifos {
            permissions.resolve_account(fifo.account.as_ref());
        }
        permissions
    }

    /// Validates a command. `origin` is its block and keyword, for the log.
    fn add(&mut self, command: &Command, origin: impl fmt::Display) {
        if self.known.contains_key(command) {
            return;
        }

        self.resolve_account(command.account.as_ref());
        let result = self.decide(command);
        if let Err(error) = &result {
            self.warnings.push(format!("{origin} {command} {error} - disabling"));
        }
        self.known.insert(command.clone(), result);
    }

    /// Resolves an account once, however many commands name it, since each lookup may take seconds.
    fn resolve_account(&mut self, account: Option<&Account>) {
        match account {
            None => self.default = Some(self.owner(None)),
            Some(account) if !self.accounts.contains_key(account) => {
                self.accounts.insert(account.clone(), self.look_up(Some(account)));
            }
            Some(_) => {}
        }
    }

    fn without_commands(global: &GlobalDefs) -> Self {
        let GlobalDefs { script_security, supplementary_groups, strict_script_exec, symlink_paths, .. } =
            *global;
        Self {
            default_account: global.script_user.clone(),
            default: None,
            script_security,
            supplementary_groups,
            strict_script_exec,
            symlink_paths,
            known: FxHashMap::default(),
            warnings: Vec::new(),
            of_daemon: FxHashMap::default(),
            accounts: FxHashMap::default(),
            vrrp_users: FxHashSet::default(),
        }
    }

    /// The user and groups that a script runs as, or that own a FIFO.
    ///
    /// # Errors
    /// The account does not exist on this host.
    pub fn owner(&self, account: Option<&Account>) -> Result<Identity, AccountError> {
        match account {
            Some(account) => self.accounts.get(account).cloned(),
            None => self.default.clone(),
        }
        .unwrap_or_else(|| self.look_up(account.or(self.default_account.as_ref())))
    }

    /// Looks up an account in the user database. Scripts of other users always get their supplementary
    /// groups. Scripts of the daemon's own user inherit the daemon's groups, unless the configuration
    /// requests the groups from the database.
    fn look_up(&self, account: Option<&Account>) -> Result<Identity, AccountError> {
        let identity = match account {
            Some(account) => Identity::of(&account.user, account.group.as_deref())?,
            None => Identity::default_for_scripts(),
        };
        let requested =
            self.supplementary_groups || account.is_some_and(Account::requests_supplementary_groups);
        Ok(match (identity.has_own_ids(), requested) {
            (true, true) => identity.with_listed_groups(),
            (true, false) => Identity::own(),
            (false, _) => identity,
        })
    }

    /// Whether a health check fails if its script is allowed to run but cannot be executed (`strict_script_exec`).
    pub fn is_exec_strict(&self) -> bool {
        self.strict_script_exec
    }

    /// The disabled scripts with their reasons, in no particular order.
    pub fn refusals(&self) -> impl Iterator<Item = (&Command, &BadProgram)> {
        self.known.iter().filter_map(|(command, result)| Some((command, result.as_ref().err()?)))
    }

    /// Whether a command runs as root without its file permissions being checked (no
    /// `enable_script_security`).
    pub fn runs_unchecked_as_root(&self) -> bool {
        let as_root = |(command, result): (&Command, &Result<ScriptPermission, BadProgram>)| {
            // A shell that only opens `/dev/tcp` or `/dev/udp` executes no script file.
            let is_network =
                command.argv.last().and_then(|name| name.strip_prefix('<')).is_some_and(is_network_path);
            !is_network && result.as_ref().is_ok_and(|permission| permission.identity.uid == 0)
        };
        !self.script_security && self.known.iter().any(as_root)
    }

    /// Whether any track script or notify script of a VRRP instance is allowed to run.
    pub fn has_vrrp_scripts(&self) -> bool {
        !self.vrrp_users.is_empty()
    }

    /// Whether any of those scripts has another user or other groups than this process.
    pub fn has_vrrp_scripts_of_others(&self) -> bool {
        self.vrrp_users.iter().any(|identity| !identity.is_own())
    }

    /// Logs the disabled commands and security warnings, in keepalived's wording where it has one.
    pub fn log(&self) {
        for warning in &self.warnings {
            warn!("{warning}");
        }
        if self.runs_unchecked_as_root() {
            warn!("SECURITY VIOLATION - scripts are being executed but script_security not enabled.");
        }
    }

    /// The resolved path and user of a script. A script that has not been validated yet is validated now,
    /// which may block.
    ///
    /// # Errors
    /// Why the script is disabled.
    pub fn get(&mut self, command: &Command) -> Result<&ScriptPermission, &BadProgram> {
        if let Some(result) = self.of_daemon.get(command) {
            return result.as_ref();
        }
        if !self.known.contains_key(command) {
            let result = self.decide(command);
            if let Err(error) = &result {
                warn!("Script {command} {error} - disabling");
            }
            self.known.insert(command.clone(), result);
        }
        self.known[command].as_ref()
    }

    fn decide(&self, command: &Command) -> Result<ScriptPermission, BadProgram> {
        let identity = self.owner(command.account.as_ref())?;
        let name = command.argv.first().map_or("", String::as_str);
        let Program { written, real } = find_program(name, &identity, self.script_security)?;
        let program = if self.symlink_paths { written.clone() } else { real };
        Ok(ScriptPermission { program, called: written, identity, is_agent: false })
    }
}

/// Creates permissions under which scripts without a `user` run as the current user. Each is validated on first use.
impl Default for ScriptPermissions {
    fn default() -> Self {
        Self { default: Some(Ok(Identity::own())), ..Self::without_commands(&GlobalDefs::default()) }
    }
}

/// The command that a track script executes; `None` if it only opens a file or has probes.
pub(super) fn executed(test: &Test) -> Option<Cow<'_, Command>> {
    match test {
        Test::Run(command) => Some(Cow::Borrowed(command)),
        Test::Readable(path) if is_network_path(path) => {
            let argv = vec![SHELL.to_owned(), "-c".to_owned(), format!("<{path}")];
            Some(Cow::Owned(Command { argv, account: None }))
        }
        Test::Readable(_) | Test::Probes(_) | Test::Ranking(_) => None,
    }
}

/// Whether `path` is below `/dev/tcp/` or `/dev/udp/`, where a bash redirection opens a network connection.
fn is_network_path(path: &str) -> bool {
    path.starts_with("/dev/tcp/") || path.starts_with("/dev/udp/")
}

fn reader_keyword(fifo: &Fifo) -> &'static str {
    if fifo.instances_only {
        "vrrp_notify_fifo_script"
    } else if fifo.virtual_servers_only {
        "lvs_notify_fifo_script"
    } else {
        "notify_fifo_script"
    }
}

/// Returns each configured notify script with its keyword.
fn notify_commands(scripts: &NotifyScripts) -> impl Iterator<Item = (&'static str, &Command)> {
    let NotifyScripts {
        master,
        backup,
        fault,
        stop,
        deleted,
        reports_deleted: _,
        every,
        master_rx_lower_pri,
        alert,
        drain,
        priority_changes: _,
        smtp_alert: _,
    } = scripts;
    [
        ("notify_master", master),
        ("notify_backup", backup),
        ("notify_fault", fault),
        ("notify_stop", stop),
        ("notify_deleted", deleted),
        ("notify", every),
        ("notify_master_rx_lower_pri", master_rx_lower_pri),
        ("notify_alert", alert),
        ("notify_drain", drain),
    ]
    .into_iter()
    .filter_map(|(keyword, command)| Some((keyword, command.as_deref()?)))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::fs;
    use std::os::unix::ffi::OsStrExt as _;
    use std::os::unix::fs::symlink;

    use super::*;

    fn command(argv: &[&str], user: Option<&str>) -> Command {
        let account = user.map(|user| Account { user: user.to_owned(), group: None });
        Command { argv: argv.iter().map(|name| (*name).to_owned()).collect(), account }
    }

    #[test]
    fn decisions_survive_serialization() {
        let mut permissions = ScriptPermissions::default();
        let (good, missing) = (command(&["/bin/true"], Some("daemon")), command(&["/nonexistent"], None));
        // A resolved path need not be UTF-8, although the configuration is.
        let directory = tempfile::tempdir().unwrap();
        let (link, program) =
            (directory.path().join("link"), directory.path().join(OsStr::from_bytes(b"pr\xfcfen")));
        fs::copy("/bin/true", &program).unwrap();
        symlink(&program, &link).unwrap();
        let strange = command(&[link.to_str().unwrap()], None);
        assert_eq!(permissions.get(&strange).map(|permission| &permission.program), Ok(&program));
        assert_eq!(permissions.get(&good).map(|permission| permission.identity.uid), Ok(1));
        assert!(permissions.get(&missing).is_err());
        let sent = postcard::to_stdvec(&permissions).unwrap();
        let mut read: ScriptPermissions = postcard::from_bytes(&sent).unwrap();
        assert_eq!(read.known, permissions.known);
        assert_eq!(read.get(&good), permissions.get(&good));
        assert_eq!(read.refusals().map(|(command, _)| command).collect::<Vec<_>>(), [&missing]);
    }

    #[test]
    fn a_disabled_script_is_logged_with_its_keyword_and_without_arguments() {
        let mut model = Model::default();
        model.global.fifos.push(Fifo {
            path: "/run/events".to_owned(),
            account: None,
            reader: Some(command(&["/nonexistent", "hunter2"], None)),
            instances_only: true,
            virtual_servers_only: false,
        });

        let log = ScriptPermissions::of(&model).warnings.concat();
        assert!(
            log.starts_with("vrrp_notify_fifo_script /nonexistent ") && !log.contains("hunter2"),
            "{log}"
        );
    }

    #[test]
    fn an_unknown_account_disables_the_command() {
        let mut permissions = ScriptPermissions::default();
        let error = permissions.get(&command(&["/bin/true"], Some("nobody-of-this-name"))).unwrap_err();
        assert_eq!(error.to_string(), "cannot be run: user `nobody-of-this-name` does not exist");
    }

    #[test]
    fn only_root_without_script_security_is_unchecked() {
        let cases = [(false, "root", true), (false, "daemon", false), (true, "root", false)];
        for (script_security, user, want) in cases {
            let global = GlobalDefs { script_security, ..GlobalDefs::default() };
            let mut permissions = ScriptPermissions::without_commands(&global);
            permissions.get(&command(&["/bin/true"], Some(user))).unwrap();
            assert_eq!(permissions.runs_unchecked_as_root(), want, "{script_security} {user}");
        }
    }
}
