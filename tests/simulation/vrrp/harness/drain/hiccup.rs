//! The brief failures that a node can have.

use std::time::Duration;

use vrrpd_model::units::IfName;
use vrrpd_simulate::lan::{Error, Lan, Observer, Random};

use super::super::client::site::CHECK;
use super::super::conf::{ms, pick};

/// The only network segment of a site.
const SEGMENT: usize = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hiccup {
    /// No node receives any advert.
    AllAdvertsLost,
    /// The other nodes receive no advert.
    OwnAdvertsLost,
    /// No packet passes between the node and the others. The clients reach all of them.
    Partition,
    /// No packet of the node reaches the others.
    OwnPacketsLost,
    LinkFlap,
    FailingCheck,
    /// The daemon does not run, but the kernel and the clock do.
    Pause,
    /// The machine does not run, and its daemon learns for how long.
    Suspend,
    /// The machine does not run, and no clock shows that afterwards.
    Freeze,
}

/// A hiccup of one node. Its times are numbers of steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedHiccup {
    pub(super) begins: usize,
    pub(super) ends: usize,
    pub(super) node: usize,
    pub(super) kind: Hiccup,
}

impl Hiccup {
    pub(crate) const ALL: [Self; 9] = [
        Self::AllAdvertsLost,
        Self::OwnAdvertsLost,
        Self::Partition,
        Self::OwnPacketsLost,
        Self::LinkFlap,
        Self::FailingCheck,
        Self::Pause,
        Self::Suspend,
        Self::Freeze,
    ];
    const MIN_LENGTH: Duration = ms(300);
    /// The longest hiccup that every connection survives.
    pub(super) const MAX_LENGTH: Duration = ms(3000);

    pub(super) fn random_length(random: &mut Random, longest: Duration) -> Duration {
        Self::MIN_LENGTH + random.up_to(longest - Self::MIN_LENGTH)
    }

    pub(crate) fn begin(self, lan: &mut Lan<impl Observer>, node: usize) {
        let others: Vec<usize> = (0..lan.hosts().len()).filter(|other| *other != node).collect();
        match self {
            Self::AllAdvertsLost => lan.network.firewalls = (0..lan.hosts().len()).collect(),
            Self::OwnAdvertsLost => lan.network.firewalls = others,
            Self::Partition => lan.network.partition(SEGMENT, &[&[node], &others]),
            Self::OwnPacketsLost => {
                for other in others {
                    lan.network.cut(SEGMENT, node, other);
                }
            }
            Self::LinkFlap => set_link(lan, node, false),
            Self::FailingCheck => lan.set_check(node, CHECK, false).unwrap(),
            Self::Pause => ignore_wrong_state(lan.pause(node)),
            Self::Suspend | Self::Freeze => ignore_wrong_state(lan.suspend(node)),
        }
    }

    pub(crate) fn end(self, lan: &mut Lan<impl Observer>, node: usize) {
        match self {
            Self::AllAdvertsLost | Self::OwnAdvertsLost => lan.network.firewalls.clear(),
            Self::Partition | Self::OwnPacketsLost => lan.network.heal(),
            Self::LinkFlap => set_link(lan, node, true),
            Self::FailingCheck => lan.set_check(node, CHECK, true).unwrap(),
            Self::Pause | Self::Suspend => ignore_wrong_state(lan.wake(node)),
            Self::Freeze => ignore_wrong_state(lan.thaw(node)),
        }
    }
}

impl PlannedHiccup {
    /// Returns a hiccup that is mostly one of node 0, the first master.
    pub(super) fn generate(random: &mut Random, nodes: usize, begins: usize, length: usize) -> Self {
        let node = pick(random, &[0, 0, 0, 0, 1, nodes - 1]);
        // The check has more variants than the other kinds: its weight and `rise`.
        let kind = if random.chance(150) { Hiccup::FailingCheck } else { pick(random, &Hiccup::ALL) };
        Self { begins, ends: begins + length, node, kind }
    }

    /// Begins or ends the hiccup, if that is due in `step`.
    pub(super) fn advance(&self, lan: &mut Lan<impl Observer>, step: usize) {
        if step == self.begins {
            self.kind.begin(lan, self.node);
        } else if step == self.ends {
            self.kind.end(lan, self.node);
        }
    }
}

fn set_link(lan: &mut Lan<impl Observer>, node: usize, up: bool) {
    lan.set_link(node, &IfName::new("eth0").unwrap(), up).unwrap();
}

/// A daemon that does not run cannot be paused.
fn ignore_wrong_state(result: Result<(), Error>) {
    assert!(matches!(result, Ok(()) | Err(Error::WrongState(..))), "{result:?}");
}
