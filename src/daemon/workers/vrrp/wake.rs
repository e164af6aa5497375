//! What the worker waits for between its turns, and which of it comes first.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use tokio::runtime::Handle;
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd;
use vrrpd_proto::engine::Event;
use vrrpd_proto::takeover::services::CallId;
use vrrpd_sys::kernel::{self, Fact};
use vrrpd_sys::notify::HookEnded;
use vrrpd_sys::script::{AgentEvent, Progress};

use super::executor::Executor;
use super::quiet::Quiet;
use super::reload::{Unpacked, unpacked};
use super::worker::Worker;
use crate::daemon::ipc::channel::Receiver;
use crate::daemon::ipc::vrrp::Order;
use crate::daemon::process::doing::Doing;
use crate::daemon::process::heartbeat;
use crate::daemon::process::signals::Signalled;
use crate::dump::Dump;

/// The runtime's own tasks, hooks and checks, have timers, short ones at their start: it gets its turn after twice this
/// time, then after twice as long again.
const TASKS_PATIENCE: Duration = Duration::from_micros(2_500);
/// The same while it has no tasks: whatever else it waits for wakes us.
const PATIENCE: Duration = Duration::from_secs(60);

/// What woke the worker.
pub(super) enum Wake {
    /// A deadline or a packet: both are looked for at every turn.
    Turn,
    Event(Event<'static>),
    Fact(Fact),
    Sessions(Vec<bfd::News>),
    Order(Order),
    Unpacked(Option<Box<Unpacked>>),
    Stop(&'static str),
    Alone,
    ReloadWanted,
    Dump(Dump),
    AgentStarted(CallId, i32),
    HookEnded(HookEnded),
    RoomInFifo,
    FirewallStands,
}

impl Worker {
    pub(super) async fn wake(&mut self, orders: &mut Receiver<Order>) -> io::Result<Wake> {
        // Neither packets that never end nor thousands of addresses may hide everything else.
        let never_waits = self.flooded || self.has_lines || self.executor.has_work() || self.has_reloaded();
        let others = Instant::earliest(&[self.executor.deadline(), self.spare_memory.deadline()]);
        let Executor {
            sockets,
            complaints,
            states,
            scripts,
            agents,
            stores,
            hooks,
            fifos,
            routing,
            firewall,
            claims,
            own_interfaces,
            ..
        } = &mut self.executor;
        let mut quiet = Quiet {
            engine: &mut self.engine,
            sockets,
            complaints,
            states,
            wall_clock: &self.wall_clock,
            auto_priority: &mut self.auto_priority,
            log: self.log.as_ref(),
            delays: &mut self.delays,
            due: &mut self.due,
            actions: &mut self.actions,
            outcomes: &mut self.outcomes,
            deadline: None,
            held_up: &mut self.held_up,
            others,
            is_watched: self.is_reloading || self.reload.is_some(),
        };
        let is_alone = self.is_alone;
        let news = async {
            tokio::select! {
                biased;
                // Before what the kernel tells, of which there may be much; a reload hears that itself.
                order = orders.next(), if !is_alone => {
                    Ok(order.doing("hear the supervisor")?.map_or(Wake::Alone, Wake::Order))
                }
                // Before anything that may come in thousands.
                news = self.sessions.next() => Ok(Wake::Sessions(news)),
                config = unpacked(&mut self.unpacking) => Ok(Wake::Unpacked(config.map(Box::new))),
                fact = self.monitor.next() => fact.doing("follow links and addresses").map(Wake::Fact),
                gone = routing.next() => gone.doing("follow routes and rules").map(|gone| Wake::Event(Event::RoutingGone(Box::new(gone)))),
                progress = firewall.progress() => progress.doing("change the firewall").map(|()| Wake::FirewallStands),
                () = own_interfaces.settings_changed() => Ok(Wake::Turn),
                (interface, claim) = claims.next() => Ok(Wake::Event(Event::Claimed(interface, claim))),
                progress = scripts.next() => Ok(Wake::Event(match progress {
                    Progress::Started(id) => Event::ScriptStarted(id),
                    Progress::Postponed(id) => Event::ScriptPostponed(id),
                    Progress::Ended(id, outcome) => Event::ScriptEnded(id, outcome),
                })),
                event = agents.next() => Ok(match event {
                    AgentEvent::Started(id, pid) => Wake::AgentStarted(id, pid),
                    AgentEvent::Ended(id, result) => Wake::Event(Event::ServiceCalled(id, result)),
                }),
                answer = stores.next() => Ok(Wake::Event(Event::StoreAnswered(answer))),
                ended = hooks.next() => Ok(Wake::HookEnded(ended)),
                () = fifos.writable() => Ok(Wake::RoomInFifo),
                event = self.watches.next() => Ok(Wake::Event(event)),
                signalled = self.signals.next() => Ok(wish(signalled)),
                // One that is gone is noticed by its silence.
                _ = self.reports.flush(), if self.reports.is_waiting() => Ok(Wake::Turn),
            }
        };
        let mut news = pin!(news);
        let mut patience = TASKS_PATIENCE;
        loop {
            // The runtime looks for news, and gives its own tasks their turn, only while we let it.
            tokio::task::yield_now().await;
            if Handle::current().metrics().num_alive_tasks() > 0 {
                // What was found may have been for one of them.
                tokio::task::yield_now().await;
                patience = heartbeat::INTERVAL.min(patience * 2);
            } else {
                patience = PATIENCE;
            }
            if let Poll::Ready(wake) = poll_fn(|context| Poll::Ready(news.as_mut().poll(context))).await {
                return wake;
            }
            let until = kernel::now() + patience;
            if never_waits || !quiet.adverts(patience)? {
                return Ok(Wake::Turn);
            }
            if kernel::now() < until {
                // A task has I/O and may set a short timer, as the one does that reads the output of an agent.
                patience = TASKS_PATIENCE;
            }
        }
    }
}

fn wish(signalled: Signalled) -> Wake {
    match signalled {
        Signalled::Terminate => Wake::Stop("SIGTERM"),
        Signalled::Interrupt => Wake::Stop("SIGINT"),
        Signalled::Hangup => Wake::ReloadWanted,
        Signalled::Dump(dump) => Wake::Dump(dump),
    }
}
