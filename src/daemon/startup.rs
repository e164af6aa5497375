//! From the command line to a supervisor that runs: what must be known before anybody is told that the daemon serves.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tracing::{error, info, warn};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Model, Place};
use vrrpd_sys::kernel;
use vrrpd_sys::log::{LogHandle, LogSettings, start_log};
use vrrpd_sys::notify::FifoFiles;
use vrrpd_sys::os;

use super::dumps;
use super::init;
use super::process::pid_file::{self, PidFileError};
use super::process::pid_files::PidFiles;
use super::process::pid_paths::PidPaths;
use super::process::run_files::RunFile;
use super::process::{shm_owner, signals};
use super::supervisor::candidate::Found;
use super::supervisor::command_line::CommandLine;
use super::supervisor::configuration::{Findings, Wanted};
use super::supervisor::global_script;
use super::supervisor::heritage::Heritage;
use super::supervisor::predecessor::Predecessor;
use super::supervisor::reader::Reader;
use super::supervisor::{Beginning, Supervisor};
use crate::cli::{Options, exit};
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::background::{self, Caller};

/// What a reading of the configuration gets when the daemon is to stop: most are over by then, and a stop in order knows
/// more than one without a configuration.
const LAST_MOMENT: Duration = Duration::from_millis(500);

/// Runs the daemon until it is told to stop; answers its exit status.
pub fn run(options: &Options, warnings: &[String]) -> u8 {
    if let Some(status) = init::look_after_daemon() {
        return status;
    }
    let heritage = Heritage::left();
    let log = |ident: &str| LogSettings {
        ident: ident.to_owned(),
        facility: options.facility,
        syslog: !options.no_syslog,
        stderr: options.dont_fork && options.log_console,
        file: options.log_file.clone(),
        detail: options.log_detail,
    };
    // Only a second call in one process could fail.
    let handle = start_log(&log(options.name.ident())).ok();
    let is_first = matches!(heritage, Ok(None));
    // A terminal too: people see no more of a daemon in the foreground that logs elsewhere.
    if is_first && !log("").stderr && (!options.dont_fork || io::stderr().is_terminal()) {
        let name = options.name.of_process().to_string_lossy();
        let console = io::stderr().as_fd().try_clone_to_owned();
        handle.iter().zip(console).for_each(|(handle, console)| handle.keep_caller(&name, console));
    }
    info!("Starting {}", options.name.with_version());
    warnings.iter().for_each(|line| warn!("{line}"));
    let worker = format!("{}_vrrp", options.name.ident());
    let begun = match heritage {
        Ok(None) => start(options, log(&worker), handle.as_ref()),
        Ok(Some(heritage)) => take_over(options, log(&worker), handle.as_ref(), heritage),
        Err(why) => {
            error!("{why}");
            Err(exit::FATAL)
        }
    };
    match begun {
        Ok(()) => exit::OK,
        Err(status) => status,
    }
}

/// The logs of the worker, which is `log`, of the process that balances, of the one that speaks BFD, and of the one that
/// answers.
fn logs(
    options: &Options,
    mut log: LogSettings,
    handle: Option<&LogHandle>,
    place: &Place,
) -> [LogSettings; 4] {
    let suffix = place.suffix();
    handle.iter().for_each(|handle| handle.rename(format!("{}{suffix}", options.name.ident())));
    let mut checkers_log = log.clone();
    checkers_log.ident = format!("{}_healthcheckers{suffix}", options.name.ident());
    checkers_log.file = log.file.as_deref().map(|file| of_process(file, "_check"));
    let mut bfd_log = log.clone();
    bfd_log.ident = format!("{}_bfd{suffix}", options.name.ident());
    bfd_log.file = log.file.as_deref().map(|file| of_process(file, "_bfd"));
    let mut control_log = log.clone();
    control_log.ident = format!("{}_control{suffix}", options.name.ident());
    // It may write no file.
    control_log.file = None;
    log.ident.push_str(&suffix);
    log.file = log.file.as_deref().map(|file| of_process(file, "_vrrp"));
    [log, checkers_log, bfd_log, control_log]
}

fn start(options: &Options, log: LogSettings, handle: Option<&LogHandle>) -> Result<(), u8> {
    let Some(mut findings) = read(options)? else { return Ok(()) };
    // What the file says of the daemon itself counts before it is known whether the whole can run.
    let global = &findings.model.global;
    let logs = logs(options, log, handle, &global.place);
    // Before any socket is opened.
    enter_namespace(&global.place)?;
    // Before the fork, so that our caller sees why nothing runs; the locks stay with the child.
    let mut pid_files =
        PidFiles::take(PidPaths::of(options, global), options).map_err(|error| match error {
            PidFileError::AlreadyRunning(_) | PidFileError::Running(..) => {
                info!("{error}");
                handle.iter().for_each(|handle| handle.tell_caller(&error.to_string()));
                exit::OK
            }
            PidFileError::Unwritable(..) => {
                error!("{error}");
                exit::FATAL
            }
        })?;
    shm_owner::remove_abandoned_files();
    if options.without_vrrp {
        adopt_lvs_files(&PidPaths::with_vrrp(options, global).worker, &pid_files.paths().worker);
    }
    os::prepare_supervisor(&global.process, options.umask);
    if startup_script(&mut findings)? {
        // It may have made what the file names.
        let Some(read_again) = read(options)? else { return Ok(()) };
        findings = read_again;
    }
    let Findings { model, pools, permissions, envelope, .. } = findings.for_start()?;
    if options.dump_conf {
        dumps::log_configuration(&model, handle);
    }
    // The next program begins there, so that it finds the same files.
    let folder = std::env::current_dir().ok();
    let caller = if options.dont_fork { Caller::default() } else { to_background()? }.reads(handle);
    pid_files.note_daemon();
    serve(options, || {
        let mut fifos = FifoFiles::new(options.umask.or(model.global.process.umask));
        let config = WorkerConfig::new(model, pools, permissions, &mut fifos);
        let (log, heritage) = (handle.cloned(), None);
        Ok(Beginning { logs, log, folder, config, envelope, fifos, pid_files, caller, heritage })
    })
}

/// Earlier releases kept the server overrides and the IPVS undo log of a `-C` daemon beside the VRRP pid file. Moves them
/// to `worker`, unless a running daemon holds that pid file.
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

/// Goes on where another program was in this process.
fn take_over(
    options: &Options,
    log: LogSettings,
    handle: Option<&LogHandle>,
    mut heritage: Heritage,
) -> Result<(), u8> {
    // That of the file that was executed is a number.
    let _ = nix::sys::prctl::set_name(options.name.of_process());
    let folder = std::env::current_dir().ok();
    if !options.dont_fork {
        // It has been there before.
        drop(std::env::set_current_dir("/"));
    }
    let opened = heritage.configuration().and_then(|found| Ok((found, heritage.pid_files(options)?)));
    let (found, mut pid_files) = opened.map_err(|error| {
        heritage.go_back(&error.to_string());
        exit::FATAL
    })?;
    if !heritage.can_go_back() {
        // The process may be another one.
        pid_files.note_daemon();
    }
    found.remarks.iter().for_each(|line| warn!("{line}"));
    let Found { model, pools, permissions, envelope, .. } = found;
    let logs = logs(options, log, handle, &model.global.place);
    os::prepare_supervisor(&model.global.process, options.umask);
    serve(options, || {
        let mut fifos = FifoFiles::new(options.umask.or(model.global.process.umask));
        heritage.hold(&mut fifos)?;
        let config = WorkerConfig::new(model, pools, permissions, &mut fifos);
        let (log, heritage, caller) = (handle.cloned(), Some(heritage), Caller::default());
        Ok(Beginning { logs, log, folder, config, envelope, fifos, pid_files, caller, heritage })
    })
}

fn serve(options: &Options, begin: impl FnOnce() -> io::Result<Beginning>) -> Result<(), u8> {
    runtime()?.block_on(async {
        let supervisor = begin().and_then(|beginning| Supervisor::new(options, beginning));
        let supervisor = supervisor.map_err(|error| fatal("cannot start the worker", &error))?;
        supervisor.supervise().await
    })
}

/// Has the configuration read; `None` when the daemon is to stop before it has begun.
fn read(options: &Options) -> Result<Option<Findings>, u8> {
    let found = runtime()?.block_on(async {
        let enough = async {
            end_is_wanted().await;
            tokio::time::sleep(LAST_MOMENT).await;
        };
        let read = async { Reader::start(Wanted::for_start(options))?.answer().await };
        tokio::select! {
            found = read => found.map(Some),
            () = enough => Ok(None),
        }
    });
    let found = found.map_err(|error| {
        error!("{error}");
        exit::FATAL
    })?;
    if found.is_none() {
        info!("Stopping");
        tidy_up(options);
    }
    Ok(found)
}

/// Nobody is to serve, so what a daemon that was killed has left must not stay. Where its files are only the command line
/// can say.
fn tidy_up(options: &Options) {
    let global = CommandLine::alone(options);
    if options.keep_at_stop || options.without_vrrp || enter_namespace(&global.place).is_err() {
        return;
    }
    // Whoever runs looks after everything.
    let Ok(pid_files) = PidFiles::take(PidPaths::of(options, &global), options) else { return };
    let [states, inventory] =
        ["state", "inventory"].map(|what| RunFile::beside(&pid_files.paths().worker, what));
    Predecessor::find(states.as_ref(), inventory.as_ref()).clear_away(&Model::default(), &[]);
    states.iter().chain(&inventory).for_each(RunFile::remove);
}

/// A signal that cannot be waited for waits until the daemon runs.
async fn end_is_wanted() {
    if signals::end_is_wanted().await.is_err() {
        std::future::pending().await
    }
}

/// The log file of a process has this before the last dot of its name, as keepalived documents it.
fn of_process(file: &Path, what: &str) -> PathBuf {
    let mut name = file.file_stem().unwrap_or_default().to_owned();
    name.push(what);
    if let Some(extension) = file.extension() {
        name.push(".");
        name.push(extension);
    }
    file.with_file_name(name)
}

fn to_background() -> Result<Caller, u8> {
    background::to_background().map_err(|error| fatal("cannot go to the background", &error))
}

fn runtime() -> Result<tokio::runtime::Runtime, u8> {
    // Signals are for the thread that answers them: one that another thread took just before an upgrade would be lost.
    blocking::on_thread_start(signals::hold_back);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| fatal("no runtime", &error))
}

fn enter_namespace(place: &Place) -> Result<(), u8> {
    let Some(name) = &place.net_namespace else { return Ok(()) };
    kernel::enter_network_namespace(name).map_err(|error| {
        error!("cannot enter network namespace {name}: {error}");
        exit::FATAL
    })
}

/// Runs `startup_script`; whether there is one.
fn startup_script(findings: &mut Findings) -> Result<bool, u8> {
    let Some(script) = &findings.model.global.process.startup else { return Ok(false) };
    let run = global_script::run("startup_script", script, &mut findings.permissions, end_is_wanted());
    runtime()?.block_on(run);
    Ok(true)
}

fn fatal(what: &str, error: &io::Error) -> u8 {
    error!("{what}: {error}");
    exit::FATAL
}
