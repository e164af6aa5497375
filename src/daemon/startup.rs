//! The daemon's startup, from the parsed command line to a running supervisor: logging, the first read of the
//! configuration, the network namespace, pid files and daemonizing.

use std::fmt::Display;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use tracing::{error, info, warn};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Model, Place};
use vrrpd_sys::kernel;
use vrrpd_sys::log::{LogHandle, LogSettings, start_log};
use vrrpd_sys::notify::FifoFiles;
use vrrpd_sys::process_settings;

use super::process::pid_file::{self, PidFileError};
use super::process::pid_files::PidFiles;
use super::process::pid_paths::PidPaths;
use super::process::run_files::RunFile;
use super::process::{shm_owner, signals};
use super::supervisor::recovery::Predecessor;
use super::supervisor::reload::Reader;
use super::supervisor::upgrade::InheritedState;
use super::supervisor::{Logs, Startup, Supervisor, global_script};
use super::workers::config_reader::{CommandLine, ReadRequest, ReadResult};
use super::{dumps, init, systemd};
use crate::cli::{DefaultFile, Options};
use crate::daemon::process::background::{self, Caller};
use crate::exit::Exit;

/// How long a starting daemon keeps reading its configuration after SIGTERM. Most reads finish in this time, and the shutdown
/// can remove more leftover VIPs and routes if the configuration is available.
const READ_GRACE: Duration = Duration::from_millis(500);

/// Runs the daemon until it is stopped, and returns its exit status.
pub fn run(options: &Options, warnings: &[String]) -> ExitCode {
    if let Some(status) = init::run_as_init() {
        return status;
    }
    let inherited = InheritedState::receive();
    let log = log_settings(options, options.name.ident().to_owned());
    // This fails only if it is called twice in one process.
    let handle = start_log(&log).ok();
    let is_first = matches!(inherited, Ok(None));
    // Startup errors also go to stderr, unless the log goes there anyway. In the foreground this applies only
    // to a terminal.
    if is_first && !log.stderr && (!options.dont_fork || io::stderr().is_terminal()) {
        let name = options.name.process_name().to_string_lossy();
        let console = io::stderr().as_fd().try_clone_to_owned();
        if let (Some(handle), Ok(console)) = (&handle, console) {
            handle.attach_caller(&name, console);
        }
    }
    if options.config.clean_up {
        info!("Cleaning up after a killed daemon");
    } else {
        info!("Starting {}", options.name.with_version());
    }
    for line in warnings {
        warn!("{line}");
    }
    let result = match inherited {
        Ok(None) => start(options, handle.as_ref()),
        Ok(Some(inherited)) => resume_after_exec(options, handle.as_ref(), inherited),
        Err(error) => Err(fatal(error)),
    };
    result.err().unwrap_or(Exit::Success).into()
}

fn log_settings(options: &Options, ident: String) -> LogSettings {
    LogSettings {
        ident,
        facility: options.facility,
        syslog: !options.no_syslog,
        stderr: options.dont_fork && options.log_console,
        file: options.log_file.clone(),
        detail: options.log_detail,
    }
}

/// Adds the namespace and instance name to the supervisor's syslog identifier, and returns the log settings of its children.
fn configure_logs(options: &Options, handle: Option<&LogHandle>, place: &Place) -> Logs {
    let (program, suffix) = (options.name.ident(), place.suffix());
    if let Some(handle) = handle {
        handle.rename(format!("{program}{suffix}"));
    }
    let file = options.log_file.as_deref();
    let child = |name: &str, file_suffix: Option<&str>| LogSettings {
        file: file.zip(file_suffix).map(|(file, suffix)| log_file_with_suffix(file, suffix)),
        ..log_settings(options, format!("{program}_{name}{suffix}"))
    };
    Logs {
        vrrp: child("vrrp", Some("_vrrp")),
        checker: child("healthcheckers", Some("_check")),
        bfd: child("bfd", Some("_bfd")),
        // The control process has no permission to write files.
        control: child("control", None),
    }
}

fn start(options: &Options, handle: Option<&LogHandle>) -> Result<(), Exit> {
    if options.default_file == Some(DefaultFile::UsrLocal) {
        info!(
            "Using {}, because {} does not exist",
            options.file.display(),
            DefaultFile::Etc.path().display()
        );
    }
    if let Some(refusal) = options.default_file_refusal() {
        error!("{refusal}");
    }
    let Some(mut read_result) = read_configuration(options)? else { return Ok(()) };
    // The global settings that concern the process apply before the whole configuration is known to be
    // usable.
    let global = read_result.global();
    let logs = configure_logs(options, handle, &global.place);
    // The namespace must be entered before any socket is opened.
    enter_namespace(&global.place)?;
    // Done before the fork, so that the caller sees why the daemon does not start. The child inherits the
    // locks.
    let pid_files =
        PidFiles::acquire(PidPaths::of(options, global), options).map_err(|error| match error {
            PidFileError::AlreadyRunning(_) | PidFileError::Running { .. } => {
                info!("{error}");
                if let Some(handle) = handle {
                    handle.write_to_caller(&error.to_string());
                }
                Exit::Success
            }
            PidFileError::Unwritable(..) => fatal(error),
        })?;
    if options.config.clean_up && (options.config.keep_at_stop || !was_killed(&pid_files)) {
        info!("Nothing to clean up");
        return Ok(());
    }
    shm_owner::remove_abandoned_files();
    if options.config.without_vrrp {
        adopt_lvs_files(&PidPaths::with_vrrp(options, global).worker, &pid_files.paths().worker);
    }
    process_settings::prepare_supervisor(&global.process, options.umask);
    if let Some((script, permissions)) = read_result.startup_script().filter(|_| !options.config.clean_up) {
        runtime()?.block_on(global_script::run("startup_script", script, permissions, stop_requested()));
        // The script may have created interfaces or files that the configuration names.
        let Some(read_again) = read_configuration(options)? else { return Ok(()) };
        read_result = read_again;
    }
    let config = read_result.for_start().inspect_err(|_| {
        if options.config.clean_up {
            // The files stay, so that another attempt can stop the services once the configuration is repaired.
            remove_kernel_entries(&recovery_files(&pid_files));
        }
    })?;
    if options.dump_conf {
        dumps::log_configuration(config.model.unpack().without_servers(), handle);
    }
    // An upgrade returns to this directory, so that relative paths name the same files.
    let directory = std::env::current_dir().ok();
    let caller = if options.dont_fork { Caller::default() } else { to_background()? }.with_log(handle);
    pid_files.write_daemon_pid();
    run_supervisor(options, || {
        let fifos = FifoFiles::new(options.umask.or(config.model.global().process.umask));
        let (log, inherited) = (handle.cloned(), None);
        Ok(Startup { logs, log, directory, config, fifos, pid_files, caller, inherited })
    })
}

/// Migrates the runtime files of a `-C` (no VRRP) daemon: its real server overrides and its IPVS undo log. Earlier
/// releases kept them beside the pid file at `vrrp`; they are moved beside the one at `worker`. Does nothing if a
/// running daemon has locked `vrrp`.
fn adopt_lvs_files(vrrp: &Path, worker: &Path) {
    if pid_file::is_locked(vrrp) {
        return;
    }
    for kind in ["servers", "balancing"] {
        if let (Some(old), Some(new)) = (RunFile::beside(vrrp, kind), RunFile::beside(worker, kind))
            && let (Ok(Some(text)), Ok(None)) = (old.read(), new.read())
            && new.replace(&text).is_ok()
        {
            old.remove();
        }
    }
}

/// Starts the supervisor after the `execve` of an upgrade or a rollback, with the state that the previous
/// binary has handed over.
fn resume_after_exec(
    options: &Options,
    handle: Option<&LogHandle>,
    mut inherited: InheritedState,
) -> Result<(), Exit> {
    let options = &options.clone().with_default_file(inherited.handover().default_file.unwrap_or_default());
    // The binary was executed as `/proc/self/fd/N`, which has made the process name a number.
    let _ = nix::sys::prctl::set_name(options.name.process_name());
    let directory = std::env::current_dir().ok();
    if !options.dont_fork {
        // The previous binary left `/` only for the `execve`.
        drop(std::env::set_current_dir("/"));
    }
    let opened = inherited.configuration().and_then(|config| Ok((config, inherited.pid_files(options)?)));
    let (prepared, pid_files) = opened.map_err(|error| {
        inherited.roll_back(&error.to_string());
        Exit::Failure
    })?;
    if inherited.is_rollback() {
        // The rollback process, which has another pid, may have become the supervisor.
        pid_files.write_daemon_pid();
    }
    for line in &prepared.warnings {
        warn!("{line}");
    }
    let config = prepared.config;
    let logs = configure_logs(options, handle, &config.model.global().place);
    process_settings::prepare_supervisor(&config.model.global().process, options.umask);
    run_supervisor(options, || {
        let mut fifos = FifoFiles::new(options.umask.or(config.model.global().process.umask));
        inherited.restore_fifos(&mut fifos)?;
        let (log, inherited, caller) = (handle.cloned(), Some(inherited), Caller::default());
        Ok(Startup { logs, log, directory, config, fifos, pid_files, caller, inherited })
    })
}

fn run_supervisor(options: &Options, prepare: impl FnOnce() -> io::Result<Startup>) -> Result<(), Exit> {
    let runtime = runtime()?;
    let _context = runtime.enter();
    // Boxed, because the future would otherwise hold several copies of this large value.
    let supervisor = prepare().and_then(|startup| Supervisor::new(options, startup)).map(Box::new);
    let supervisor = supervisor.map_err(|error| fatal(format!("cannot start the VRRP process: {error}")))?;
    runtime.block_on(supervisor.supervise())
}

/// Reads the configuration in a child process. Returns `None` if the daemon is asked to stop meanwhile.
fn read_configuration(options: &Options) -> Result<Option<ReadResult>, Exit> {
    let result = runtime()?.block_on(async {
        let stopping = async {
            stop_requested().await;
            tokio::time::sleep(READ_GRACE).await;
        };
        let read = async { Reader::start(&ReadRequest::for_start(options))?.result().await };
        tokio::select! {
            result = read => result.map(Some),
            () = stopping => Ok(None),
        }
    });
    let result = result.map_err(fatal)?;
    if result.is_none() {
        info!("Stopping");
        clean_up_without_configuration(options);
    }
    Ok(result)
}

/// Removes the VIPs, routes and runtime files that a killed daemon has left. Used when the new daemon is stopped before it has
/// read its configuration, so the runtime files are located from the command line alone.
fn clean_up_without_configuration(options: &Options) {
    let global = CommandLine::global_defs(options);
    if options.config.keep_at_stop || options.config.without_vrrp || enter_namespace(&global.place).is_err() {
        return;
    }
    // If another daemon is running, the files are its own.
    let Ok(pid_files) = PidFiles::acquire(PidPaths::of(options, &global), options) else { return };
    let files = recovery_files(&pid_files);
    remove_kernel_entries(&files);
    files.iter().flatten().for_each(RunFile::remove);
}

/// Whether the previous daemon has left its state file, which a complete shutdown removes.
fn was_killed(pid_files: &PidFiles) -> bool {
    RunFile::beside(&pid_files.paths().worker, "state").is_some_and(|file| matches!(file.read(), Ok(Some(_))))
}

/// Returns the state file and the inventory.
fn recovery_files(pid_files: &PidFiles) -> [Option<RunFile>; 2] {
    ["state", "inventory"].map(|extension| RunFile::beside(&pid_files.paths().worker, extension))
}

/// Removes the kernel entries that the inventory of a killed daemon lists.
fn remove_kernel_entries([states, inventory]: &[Option<RunFile>; 2]) {
    Predecessor::find(states.as_ref(), inventory.as_ref()).clean_up(&Model::default(), &[]);
}

/// Waits for SIGTERM or SIGINT during startup. If the wait cannot be set up, it never ends, and the signal
/// stays pending until the supervisor runs.
async fn stop_requested() {
    if signals::termination_pending().await.is_err() {
        std::future::pending().await
    }
}

/// Returns the log file of a child process: `suffix` is inserted before the extension, as keepalived
/// documents it.
fn log_file_with_suffix(file: &Path, suffix: &str) -> PathBuf {
    let mut name = file.file_stem().unwrap_or_default().to_owned();
    name.push(suffix);
    if let Some(extension) = file.extension() {
        name.push(".");
        name.push(extension);
    }
    file.with_file_name(name)
}

fn to_background() -> Result<Caller, Exit> {
    systemd::keep_watchdog_across_fork();
    background::to_background().map_err(|error| fatal(format!("cannot daemonize: {error}")))
}

fn runtime() -> Result<tokio::runtime::Runtime, Exit> {
    // Only the main thread may receive signals: one that another thread caught just before an upgrade would
    // be lost.
    blocking::on_thread_start(signals::block_all);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| fatal(format!("cannot create the event loop: {error}")))
}

fn enter_namespace(place: &Place) -> Result<(), Exit> {
    let Some(name) = &place.net_namespace else { return Ok(()) };
    kernel::enter_network_namespace(name)
        .map_err(|error| fatal(format!("cannot enter network namespace {name}: {error}")))
}

/// Logs an error that ends the daemon's startup, and returns the exit status for it.
fn fatal(error: impl Display) -> Exit {
    error!("{error}");
    Exit::Failure
}
