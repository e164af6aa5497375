//! Records what all nodes of a site notify and send.

use std::sync::Arc;

use vrrpd_model::units::Instant;
use vrrpd_proto::drain::{DrainAction, OutgoingSignal};
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp::{self, NoticeKind};
use vrrpd_simulate::lan::{Lan, Observer, Step, wire};

use super::super::action_trace;
use super::super::client::site::{CHECK, Site};
use super::super::conf::secs;
use super::super::models::model;

#[derive(Default)]
pub(crate) struct History {
    notices: Vec<Notice>,
    signals: Vec<SentSignal>,
    parting_adverts: usize,
}

/// A notification of an instance or a sync group.
#[derive(Clone, Debug)]
pub(crate) struct Notice {
    pub(crate) at: Instant,
    pub(crate) node: usize,
    pub(crate) name: Arc<str>,
    pub(crate) kind: NoticeKind,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SentSignal {
    pub(crate) node: usize,
    pub(crate) outgoing: OutgoingSignal,
}

/// Starts one node after another, so that node 0 is MASTER. Each VIP of `site` has a client.
pub(crate) fn start_site(seed: u64, site: &Site, configurations: &[String]) -> Lan<History> {
    let machines = wire(configurations.iter().map(|text| model(text))).unwrap();
    let mut lan = Lan::new(machines, seed, History::default()).unwrap();
    for vip in site.vips() {
        lan.add_client(vip, vec![CHECK.to_owned()]);
    }
    for node in 0..configurations.len() {
        lan.start(node).unwrap();
        // That covers an election, and the first runs of the check.
        let pause = site.interval * 4 + secs(1) + lan.random.up_to(secs(1));
        lan.run_for(pause);
    }
    // A new master repeats its announcements after 5 s.
    lan.run_for(secs(5));
    lan.observer = History::default();
    lan
}

impl History {
    pub(crate) fn notices(&self) -> &[Notice] {
        &self.notices
    }

    pub(crate) fn signals(&self) -> &[SentSignal] {
        &self.signals
    }

    /// Returns how often a node has sent an advert other than priority 0 while it removed a VIP.
    pub(crate) fn parting_adverts(&self) -> usize {
        self.parting_adverts
    }
}

impl Observer for History {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        let (at, node) = (step.at, step.host);
        for action in step.actions {
            match action {
                Action::Vrrp(_, vrrp::Action::Notify(notice) | vrrp::Action::NotifyScripts(notice)) => {
                    self.notices.push(Notice { at, node, name: notice.name.clone(), kind: notice.kind });
                }
                Action::Vrrp(_, advert @ vrrp::Action::Send(_)) => {
                    self.parting_adverts += usize::from(!advert.is_release() && !step.removed.is_empty());
                }
                Action::Drain(
                    _,
                    DrainAction::Signal(outgoing) | DrainAction::SignalAfterResets(outgoing),
                ) => {
                    self.signals.push(SentSignal { node, outgoing: *outgoing });
                }
                _ => {}
            }
        }
    }
}
