//! `vrrpd upgrade`: the program that stands on the disk takes the place of this one, in the same process. The worker serves
//! on meanwhile, and is replaced as after its death: nobody notices.

use std::fs::File;
use std::future::pending;
use std::io;
use std::os::fd::OwnedFd;

use tokio::task::JoinHandle;
use tracing::{error, info};
use vrrpd_control::{Outcome, Refused};
use vrrpd_proto::vrrp::{Past, State};
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogHandle;
use vrrpd_sys::notify::{Envelope, Mailer};

use super::bare::bare;
use super::candidate::{Found, Tried, try_out};
use super::fallback;
use super::handover::{Handover, OpenFifo};
use super::json;
use super::moment;
use super::reload::Reload;
use super::steering::{OrderNumber, Who};
use super::supervise::Supervisor;
use crate::daemon::ipc::state_file::Records;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::{exec, signals};
use crate::daemon::systemd;

/// How far one has come.
#[derive(Default)]
pub(super) enum Upgrade {
    /// There is none.
    #[default]
    Idle,
    /// It waits for the end of a reload, a start or an order.
    Wanted(Wish),
    /// The program on the disk says whether it can take over.
    Trying(Wish, JoinHandle<Result<Tried, String>>),
    /// It can.
    Tried(Wish, Tried),
}

/// Who wants one.
pub(super) struct Wish {
    number: OrderNumber,
    /// The connection, for the program that will know what came of it.
    line: Option<OwnedFd>,
}

impl Upgrade {
    /// Whether what changes in the configuration from now on may escape the next program.
    pub(super) fn is_under_way(&self) -> bool {
        matches!(self, Self::Trying(..) | Self::Tried(..))
    }

    /// Waits until the program has been tried; for ever when none is. Cancel-safe.
    pub(super) async fn tried(&mut self) -> Result<Tried, String> {
        match self {
            Self::Trying(_, trial) => trial.await.unwrap_or_else(|error| Err(error.to_string())),
            Self::Idle | Self::Wanted(_) | Self::Tried(..) => pending().await,
        }
    }
}

impl Supervisor<'_> {
    /// Somebody wants one.
    pub(super) fn order_upgrade(&mut self, number: OrderNumber, by: &Who, line: Option<OwnedFd>) {
        let refused = if !by.is_root() {
            // Who installs programs decides which of them runs.
            Some((Refused::NotPermitted, "only root may have another program take over"))
        } else if !matches!(self.upgrade, Upgrade::Idle) {
            Some((Refused::Busy, "an upgrade is under way"))
        } else {
            None
        };
        if let Some((why, message)) = refused {
            return self.steering.answer(number, Outcome::refused(why, message));
        }
        info!("upgrade asked for by {by}");
        self.upgrade = Upgrade::Wanted(Wish { number, line });
    }

    /// The program on the disk has said whether it can take over.
    pub(super) fn note_answer(&mut self, result: Result<Tried, String>) {
        let Upgrade::Trying(wish, _) = &mut self.upgrade else { return };
        let wish = Wish { number: wish.number, line: wish.line.take() };
        match result {
            Ok(tried) => self.upgrade = Upgrade::Tried(wish, tried),
            Err(why) => {
                self.upgrade = Upgrade::Idle;
                self.no_upgrade(&wish, &why);
            }
        }
    }

    /// Takes the next step when nothing is in its way. Returns when there is none or it could not be taken.
    pub(super) async fn go_on_with_upgrade(&mut self) {
        if matches!(self.upgrade, Upgrade::Idle | Upgrade::Trying(..)) || self.is_busy() {
            return;
        }
        match std::mem::take(&mut self.upgrade) {
            Upgrade::Wanted(wish) => match self.draft() {
                Ok(letter) => {
                    let trial = tokio::spawn(try_out(letter, self.folder.clone()));
                    self.upgrade = Upgrade::Trying(wish, trial);
                }
                Err(error) => self.no_upgrade(&wish, &format!("this daemon cannot be handed over: {error}")),
            },
            Upgrade::Tried(wish, tried) if tried.drops_instances => {
                // Only who runs an instance can take leave of its peers.
                self.upgrade = Upgrade::Tried(wish, Tried { drops_instances: false, ..tried });
                self.reload();
            }
            Upgrade::Tried(wish, tried) => {
                let why = self.give_way(&wish, &tried).await;
                self.no_upgrade(&wish, &format!("{} cannot be executed: {why}", tried.version));
            }
            Upgrade::Idle | Upgrade::Trying(..) => {}
        }
    }

    /// Whether something has begun that would be lost.
    fn is_busy(&self) -> bool {
        !matches!(self.reload, Reload::Idle)
            || !self.vrrp.has_served
            || self.vrrp.is_replaced
            || self.vrrp.is_away()
            || self.heritage.is_some()
            || self.waiting.is_for_worker()
            || self.checkers.is_asked()
            || self.duties.is_writing()
    }

    fn no_upgrade(&mut self, wish: &Wish, why: &str) {
        error!("no upgrade: {why}");
        self.steering
            .answer(wish.number, Outcome::NotDone(format!("{why}\n{} goes on", super::handover::VERSION)));
        self.reload_if_asked_again();
    }

    /// What the next program will be told, as far as it is known before.
    fn draft(&self) -> io::Result<Vec<u8>> {
        json::text(&self.handover(&self.current.unpack().whole()))
    }

    fn handover(&self, config: &WorkerConfig) -> Handover {
        let fifo = |(fifo, _, made): (&_, &_, bool)| OpenFifo { fifo: Clone::clone(fifo), open: 0, made };
        Handover {
            readings: self.requests.readings(),
            local_igmp: self.local_igmp.clone(),
            settings: self.vrrp.settings.clone(),
            proven: self.vrrp.proven().to_vec(),
            instances: self.vrrp.known(&config.model),
            fifos: self.fifos.held().map(fifo).collect(),
            balancing: self.checkers.left(),
            changes: self.control.changes().filter_map(|change| serde_json::to_value(change).ok()).collect(),
            interfaces: self.known_interfaces.names(),
            ..Handover::of(&config.model, self.pid_files.paths())
        }
    }

    /// Lets the other program take the place of this one. Returns when that cannot be, with the reason.
    async fn give_way(&mut self, wish: &Wish, tried: &Tried) -> io::Error {
        info!("{} takes over", tried.version);
        systemd::reloading();
        let config = self.current.unpack();
        let envelope = Envelope::new(&config.model.global);
        // Each of these is soon there again. What FIFOs hold stays in them.
        self.fifos.end_readers();
        self.fifos.readers_have_ended().await;
        std::mem::replace(&mut self.mailer, Mailer::start(envelope.clone())).finish().await;
        self.checkers.pause().await;
        self.bfd.end_successor().await;
        self.control.pause().await;
        self.signals.leave_to_next().await;
        if self.requests.take_another() {
            signals::ask_for_reload();
        }
        drop(self.log_aside.take());
        let why =
            self.become_other(wish, tried, config, envelope).err().unwrap_or(io::ErrorKind::Other.into());
        self.go_on();
        why
    }

    /// Nobody has taken over.
    fn go_on(&mut self) {
        self.log_aside = self.log.as_ref().map(LogHandle::write_aside);
        signals::let_through();
        self.fifos.settle(&mut self.current.unpack().permissions);
        self.start_bfd();
        self.checkers.start().into_iter().for_each(|wanted| self.serve(wanted));
        systemd::ready();
    }

    fn become_other(
        &mut self,
        wish: &Wish,
        tried: &Tried,
        config: WorkerConfig,
        envelope: Envelope,
    ) -> io::Result<()> {
        let mut left = exec::LeftOpen::default();
        let mut handover = self.handover(&config.clone().whole());
        let WorkerConfig { model, pools, permissions, .. } = config;
        let running = Found { model, pools, permissions, envelope, remarks: Vec::new() };
        let running = exec::memory(&postcard::to_stdvec(&running).map_err(io::Error::other)?)?;
        for (fifo, (_, file, _)) in handover.fifos.iter_mut().zip(self.fifos.held()) {
            fifo.open = left.leave(file)?;
        }
        let ([daemon, worker], checkers) = self.pid_files.open();
        let open = &mut handover.open;
        open.successor = left.leave(&tried.program)?;
        open.program = left.leave(File::open("/proc/self/exe")?)?;
        open.running = left.leave(running)?;
        open.found = left.leave(&tried.found)?;
        open.order = wish.line.as_ref().map(|line| left.leave(line)).transpose()?;
        open.pid_files = [left.leave(daemon)?, left.leave(worker)?];
        open.checkers = checkers.map(|file| left.leave(file)).transpose()?;
        open.steering = self.steering.socket().map(|socket| left.leave(socket)).transpose()?;
        open.doors =
            self.control.sockets().into_iter().map(|socket| left.leave(socket)).collect::<io::Result<_>>()?;
        open.states = left.leave(self.vrrp.states.share()?)?;
        if let Some(pid) = self.vrrp.child.pid() {
            open.worker = Some((pid.cast_signed(), left.leave(self.vrrp.child.socket())?));
        }
        open.bfd = Some(self.bfd.leave(&mut left)?);
        if let Some(folder) = &self.folder {
            // Where paths of the command line begin.
            std::env::set_current_dir(folder)?;
        }
        let letter = if tried.dismisses {
            fallback::post(&mut handover, &mut left, &tried.version)
        } else {
            json::text(&handover).and_then(|text| exec::letter(&text))
        };
        let failed = match letter {
            Ok(letter) => exec::become_program(handover.open.successor, &letter),
            Err(error) => error,
        };
        handover.open.fallback.and_then(|line| left.take(line)).into_iter().for_each(fallback::dismiss);
        if !self.options.dont_fork {
            std::env::set_current_dir("/")?;
        }
        Err(failed)
    }

    /// Ends the worker of the program before this one at a moment when nobody waits for it; answers where ours goes on.
    pub(super) async fn relieve_worker(&mut self) -> Vec<Past> {
        let Some(heritage) = &mut self.heritage else { return std::mem::take(&mut self.resumed) };
        let model = self.current.config.unpack().model;
        let (now, then) = (bare(model.clone()), &heritage.before.model);
        let is_same = now.instances == then.instances
            && now.statics == then.statics
            && now.global.firewall == then.global.firewall;
        let numbers = || heritage.before.instances.iter().map(|known| (known.instance.clone(), known.number));
        let records = match heritage.states() {
            Ok(states) => {
                let now = Records::handed_over(&states, numbers());
                let master = |instance: &std::sync::Arc<vrrpd_model::config::VrrpInstance>| {
                    let record = now.of(&instance.key()).filter(|record| record.state == State::Master)?;
                    Some((record.last_advert, instance.advert_interval.duration()))
                };
                let masters: Vec<_> = model.instances.iter().filter_map(master).collect();
                tokio::time::sleep(moment::pause(kernel::now(), &masters)).await;
                let all: Vec<_> = numbers().collect();
                heritage.end_worker().await;
                Records::handed_over(&states, all.into_iter())
            }
            Err(error) => {
                error!("nobody knows what instances did: {error}");
                heritage.end_worker().await;
                Records::default()
            }
        };
        let past = self.vrrp.succeed(&self.current, &heritage.before, &records);
        if !is_same {
            self.vrrp.clear_difference(&heritage.before.model, &model);
        }
        past
    }

    /// The worker of this program cannot begin: the program before this one goes on. Returns when there is none.
    pub(super) async fn give_back(&mut self, why: &str) {
        if !self.heritage.as_ref().is_some_and(super::heritage::Heritage::can_go_back) {
            return;
        }
        self.fifos.end_readers();
        self.fifos.readers_have_ended().await;
        self.checkers.pause().await;
        self.bfd.pause().await;
        self.control.pause().await;
        self.signals.leave_to_next().await;
        if let Some(heritage) = &mut self.heritage {
            let why = heritage.complaint.take().unwrap_or_else(|| why.to_owned());
            drop(self.log_aside.take());
            heritage.go_back(&why);
        }
        self.go_on();
    }
}
