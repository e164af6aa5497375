//! What the supervisor does with the orders of those who may steer.

use std::io;
use std::sync::Arc;

use tracing::{info, warn};
use vrrpd_control::{Order, Outcome, Refused, ServerWish, outcome_of};
use vrrpd_proto::engine::{Remark, ServiceAction, Steer, Steered, Task};
use vrrpd_sys::kernel;

use super::checkers::Wish;
use super::configuration::Findings;
use super::duties::Then;
use super::reader::ReadError;
use super::reload::Reload;
use super::server_orders::NotTaken;
use super::steering::{OrderNumber, Ordered, Who};
use super::supervise::Supervisor;
use crate::daemon::ipc::vrrp::Order as ToWorker;

/// Orders that wait for somebody else.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Waiting {
    /// For the reload that is under way.
    reload: Vec<OrderNumber>,
    /// For the one after it: they came too late for this one.
    next_reload: Vec<OrderNumber>,
    /// What there is to say of the file that was read last.
    remarks: Vec<String>,
    /// For the worker.
    worker: Vec<OrderNumber>,
}

impl Waiting {
    /// Whether the worker has yet to answer.
    pub(in crate::daemon) fn is_for_worker(&self) -> bool {
        !self.worker.is_empty()
    }

    /// Another reload begins, which reads the file from now on.
    pub(in crate::daemon) fn reload_begins(&mut self) {
        self.reload.append(&mut self.next_reload);
        self.remarks.clear();
    }

    /// The file was read.
    pub(in crate::daemon) fn read(&mut self, answer: &Result<Findings, ReadError>) {
        self.remarks = answer.as_ref().map(Findings::lines).unwrap_or_default();
    }

    /// The reload under way was given up for another one.
    pub(in crate::daemon) fn reload_given_up(&mut self) {
        self.next_reload.append(&mut self.reload);
    }
}

impl Supervisor<'_> {
    /// Carries an order out, or has it carried out.
    pub(super) fn take_order(&mut self, ordered: Ordered) {
        let Ordered { number, order, by, line } = ordered;
        match order {
            Order::Upgrade {} => self.order_upgrade(number, &by, line),
            Order::Reload {} if self.upgrade.is_under_way() => {
                let busy =
                    Outcome::refused(Refused::Busy, "an upgrade is under way, which reads the file as well");
                self.steering.answer(number, busy);
            }
            Order::Reload {} => {
                info!("reload asked for by {by}");
                let reads_later = match &self.reload {
                    Reload::Idle => self.vrrp.has_served,
                    Reload::Reading(reader, _) => !reader.has_begun(),
                    _ => false,
                };
                let waiting = &mut self.waiting;
                if reads_later { &mut waiting.reload } else { &mut waiting.next_reload }.push(number);
                self.begin_reload();
            }
            Order::Server(wish) => self.steer_server(number, &wish, by.to_string()),
            Order::Service { name, action, lasts } => {
                info!("{action} of service {} requested by {by}", name.escape_debug());
                // Times are stored in whole seconds. Monitoring must not resume early, in the middle of manual work.
                let remark = remark(&by, lasts.map(|seconds| seconds + 1));
                let command = order_to(number, vec![name], Task::Service(action), remark);
                if action == ServiceAction::Unmanage {
                    self.duties.begin(command);
                } else {
                    self.steer(command);
                }
            }
            Order::Announce { names, .. } => {
                info!("announcements of {} asked for by {by}", whom(&names));
                self.steer(order_to(number, names, Task::Announce, Remark::default()));
            }
            Order::Fenced { names } => {
                info!("{} switched off: so says {by}", whom(&names));
                self.steer(order_to(number, names, Task::ConfirmFenced, Remark::default()));
            }
            Order::Switchover { names, back: true, .. } => {
                info!("the way back of {} asked for by {by}", whom(&names));
                self.steer(order_to(number, names, Task::Return, Remark::default()));
            }
            Order::Switchover { names, release, force, lasts, .. } => {
                info!("switchover of {} asked for by {by}", whom(&names));
                let task =
                    if force { Task::ForceSwitchOver { release } } else { Task::SwitchOver { release } };
                self.steer(order_to(number, names, task, remark(&by, lasts)));
            }
            Order::Maintenance { on: false, names, .. } => {
                info!("end of the maintenance of {} asked for by {by}", whom(&names));
                self.steer(order_to(number, names, Task::LeaveMaintenance, Remark::default()));
            }
            Order::Maintenance { names, reason, lasts, until_boot, release, force, .. } => {
                info!("maintenance of {} asked for by {by}", whom(&names));
                let remark = Remark { reason, until_boot, ..remark(&by, lasts) };
                let task = Task::EnterMaintenance { release, force };
                // It has to outlive everything, so nothing begins that cannot be written.
                self.duties.begin(order_to(number, names, task, remark));
            }
        }
    }

    /// Something has been written that an order waited for.
    pub(super) fn go_on_with_order(&mut self, then: Then, result: io::Result<()>) {
        let file = self.duties.file().display();
        let failed = result.err().map(|error| format!("{file} cannot be written: {error}"));
        match (then, failed) {
            (Then::Begin(order), None) => self.steer(order),
            (Then::Begin(order), Some(failed)) => {
                self.steering.answer(order.number, Outcome::NotDone(failed + "; nothing was changed"));
            }
            (Then::Answer(number, outcome), None) => self.steering.answer(number, outcome),
            (Then::Answer(number, outcome), Some(failed)) => {
                let note = |text| format!("{text}\n{failed}; this will not outlive the daemon");
                let outcome = match outcome {
                    Outcome::Done(text) => Outcome::Done(note(text)),
                    Outcome::NotDone(text) => Outcome::NotDone(note(text)),
                    refused => refused,
                };
                self.steering.answer(number, outcome);
            }
            (Then::Nothing, None) => {}
            (Then::Nothing, Some(failed)) => warn!("{failed}"),
        }
    }

    /// Something for a real server.
    fn steer_server(&mut self, number: OrderNumber, wish: &ServerWish, by: String) {
        let outcome = match self.checkers.steer(number, Wish { wish, by }) {
            Ok(None) => return,
            Ok(Some(told)) => Outcome::Done(told),
            Err(NotTaken::Unknown(message, did_you_mean)) => {
                Outcome::Refused { why: Refused::UnknownName, message, did_you_mean }
            }
            Err(NotTaken::Unwritten(error)) => {
                Outcome::NotDone(format!("nothing was changed: it cannot be written down: {error}"))
            }
        };
        self.steering.answer(number, outcome);
    }

    pub(super) fn steer(&mut self, order: Steer) {
        if self.vrrp.is_away() {
            let outcome = Outcome::refused(Refused::Unanswered, "no worker runs that could do it");
            return self.steering.answer(order.number, outcome);
        }
        self.waiting.worker.push(order.number);
        self.vrrp.child.order(&ToWorker::Steer(order));
    }

    /// The worker says what came of orders.
    pub(super) fn steered(&mut self, answers: Vec<(OrderNumber, Steered)>) {
        self.control.invalidate_status();
        for (number, answer) in answers {
            self.waiting.worker.retain(|waiting| *waiting != number);
            self.duties.answer(number, outcome_of(&answer));
        }
    }

    /// The worker is dead, and what it was ordered to do died with it.
    pub(super) fn orders_are_lost(&mut self) {
        for number in std::mem::take(&mut self.waiting.worker) {
            let lost = "the worker died meanwhile, another one goes on; nothing of the order counts";
            self.steering.answer(number, Outcome::NotDone(lost.to_owned()));
        }
    }

    /// The reload under way has ended; `refusal` is why the file does not run.
    pub(super) fn answer_reload(&mut self, refusal: Option<&str>) {
        let mut lines = std::mem::take(&mut self.waiting.remarks);
        lines.push(refusal.map_or_else(|| "the configuration runs".to_owned(), ToOwned::to_owned));
        let text = lines.join("\n");
        for number in std::mem::take(&mut self.waiting.reload) {
            let text = text.clone();
            let outcome = if refusal.is_some() { Outcome::NotDone(text) } else { Outcome::Done(text) };
            self.steering.answer(number, outcome);
        }
    }
}

/// An order of somebody who does not wait for its outcome.
pub(super) fn announce(names: Vec<String>) -> Steer {
    order_to(OrderNumber::default(), names, Task::Announce, Remark::default())
}

fn order_to(number: OrderNumber, names: Vec<String>, task: Task, remark: Remark) -> Steer {
    Steer { number, names, task, remark: Arc::new(remark) }
}

/// What people will see of an order that lasts.
fn remark(by: &Who, lasts: Option<u64>) -> Remark {
    let at = kernel::unix_time().as_secs();
    Remark { at, by: by.short(), until: lasts.map(|lasts| at.saturating_add(lasts)), ..Remark::default() }
}

/// For the log.
fn whom(names: &[String]) -> String {
    const SHOWN: usize = 8;
    let more = names.len().saturating_sub(SHOWN);
    // Whoever may steer may not write lines of his own.
    let shown = names[..names.len() - more].join(", ").escape_debug().to_string();
    match (names.len(), more) {
        (0, _) => "all instances".to_owned(),
        (_, 0) => shown,
        _ => format!("{shown} and {more} more"),
    }
}
