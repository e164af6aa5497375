//! What a supervisor begins with: nothing, what a daemon that was killed has left, or what the program before this one
//! hands over.

use std::io;
use std::path::PathBuf;

use vrrpd_control::STEERING;
use vrrpd_proto::engine::Balanced;
use vrrpd_sys::kernel::{self, DeadlineTimer, LocalIgmp};
use vrrpd_sys::log::{LogHandle, LogSettings};
use vrrpd_sys::notify::{Alerts, Envelope, FifoFiles, Mailer};

use super::bfd::Bfd;
use super::checkers::Checkers;
use super::control::Control;
use super::doors::Doors;
use super::duties::Duties;
use super::heritage::Heritage;
use super::known_interfaces::KnownInterfaces;
use super::orders::Waiting;
use super::predecessor::Predecessor;
use super::reload::{Reload, Requests};
use super::scheduled_reload::ScheduledReload;
use super::steering::Steering;
use super::supervise::Supervisor;
use super::upgrade::Upgrade;
use super::vrrp::VrrpProcess;
use crate::cli::Options;
use crate::daemon::ipc::state_file::{Records, StateFile};
use crate::daemon::ipc::vrrp::{StoredConfig, WorkerConfig};
use crate::daemon::process::background::Caller;
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::process::signals::Signals;
use crate::daemon::systemd;
use crate::dump::DumpWriter;

/// What a start has found out and opened.
pub(in crate::daemon) struct Beginning {
    /// Of the worker, the process that balances, the one that speaks BFD and the one that answers.
    pub(in crate::daemon) logs: [LogSettings; 4],
    /// Of the supervisor.
    pub(in crate::daemon) log: Option<LogHandle>,
    /// Where relative paths of the command line begin.
    pub(in crate::daemon) folder: Option<PathBuf>,
    pub(in crate::daemon) config: WorkerConfig,
    pub(in crate::daemon) envelope: Envelope,
    pub(in crate::daemon) fifos: FifoFiles,
    pub(in crate::daemon) pid_files: PidFiles,
    pub(in crate::daemon) caller: Caller,
    /// Of the program before this one.
    pub(in crate::daemon) heritage: Option<Heritage>,
}

impl<'a> Supervisor<'a> {
    /// Starts a worker, which waits for its configuration. Needs the runtime.
    pub(in crate::daemon) fn new(options: &'a Options, beginning: Beginning) -> io::Result<Self> {
        let Beginning {
            logs,
            log,
            folder,
            mut config,
            envelope,
            mut fifos,
            mut pid_files,
            caller,
            mut heritage,
        } = beginning;
        let [worker_log, checkers_log, bfd_log, control_log] = logs;
        let (bfd, listeners) = {
            let before = heritage.as_ref().and_then(Heritage::bfd);
            Bfd::new(bfd_log, &config.model, options.without_bfd, before)?
        };
        let signals = Signals::new()?;
        let beside = |what| RunFile::beside(&pid_files.paths().worker, what);
        let states = beside("state");
        // Every inventory names the firewall table, which a `-C` daemon does not own.
        let inventory = beside("inventory").filter(|_| !options.without_vrrp);
        let of_servers = [beside("servers"), beside("balancing")];
        let (vrrp, resumed) = if let Some(heritage) = &heritage {
            // Its predecessor serves on until everything else is ready.
            let states = StateFile::create(states, &Records::default())?;
            (VrrpProcess::start(worker_log, states, listeners.vrrp, heritage.rollback_socket()?)?, Vec::new())
        } else {
            let predecessor = Predecessor::find(states.as_ref(), inventory.as_ref());
            let resumed = predecessor.resumed(&config.model, kernel::now());
            let states = StateFile::create(states, &predecessor.records.resumed(&resumed))?;
            let mut vrrp = VrrpProcess::start(worker_log, states, listeners.vrrp, None)?;
            vrrp.settings = predecessor.clear_away(&config.model, &resumed);
            kernel::write_initial_contents(&config.model.track_files);
            (vrrp, resumed)
        };
        pid_files.note(vrrp.child.pid());
        fifos.settle(&mut config.permissions);
        let door = pid_files.paths().control_socket();
        let steering = heritage.as_ref().and_then(Heritage::steering);
        let mut steering = Steering::new(door.with_file_name(STEERING), steering);
        let doors = match &heritage {
            Some(heritage) => heritage.doors(door),
            None => Doors::new(door),
        };
        let mut control = Control::new(control_log, doors);
        heritage.iter_mut().for_each(|heritage| control.remember(&heritage.changes()));
        control.follow(&config, &options.config_id);
        steering.follow(&config.model.global);
        let mut checkers = Checkers::new(
            checkers_log,
            &config,
            &pid_files.paths().others[0],
            of_servers,
            listeners.checkers,
        )?;
        let before = heritage.as_ref().map(|heritage| &heritage.before);
        before.iter().for_each(|before| checkers.succeed(&config, before));
        let is_filled = before.is_some_and(|before| before.balancing.has_served) || config.pools.is_empty();
        Ok(Self {
            options,
            mailer: Mailer::start(envelope),
            alerts: Alerts::new(config.model.global.mail.faults),
            scheduled_reload: ScheduledReload::new(&config.model.global.reload),
            checkers,
            bfd,
            known_interfaces: KnownInterfaces::new(&config.model, before),
            current: StoredConfig::new(config),
            reload: Reload::Idle,
            requests: before.map_or_else(Requests::default, |before| Requests::after(before.readings + 1)),
            vrrp,
            control,
            steering,
            duties: Duties::of(&pid_files.paths().worker),
            waiting: Waiting::default(),
            balanced: if is_filled { Balanced::All } else { Balanced::NotYet },
            inventory,
            resumed,
            watchdog_at: systemd::watchdog().map(|_| kernel::now()),
            status_at: None,
            next_look: DeadlineTimer::new()?,
            status: String::new(),
            fifos,
            pid_files,
            dumps: DumpWriter::default(),
            caller,
            signals,
            local_igmp: before.map_or_else(LocalIgmp::default, |before| before.local_igmp.clone()),
            upgrade: Upgrade::default(),
            heritage,
            log_aside: log.as_ref().map(LogHandle::write_aside),
            log,
            folder,
        })
    }
}
