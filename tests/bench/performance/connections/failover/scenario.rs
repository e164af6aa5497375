//! What one trial measures: an event on the master, the daemons and their configuration.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::connections;

/// The duration of a hiccup in the comparison with keepalived.
pub(super) const DEFAULT_HICCUP: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Scenario {
    event: Event,
    setup: Setup,
    variant: Variant,
    handover: Handover,
    /// The time until a hiccup is undone. It is zero for a failure.
    duration: Duration,
    /// When the event begins, as a fraction of the period in which adverts and health checks repeat.
    phase: f64,
}

impl Scenario {
    pub(super) fn new(event: Event, setup: Setup) -> Self {
        let duration = if event.is_hiccup() { DEFAULT_HICCUP } else { Duration::ZERO };
        let handover = if setup == Setup::Vrrpd { Handover::Fast } else { Handover::Plain };
        Self { event, setup, variant: Variant::Ipv4, handover, duration, phase: 0.0 }
    }

    pub(super) fn with_configuration(self, variant: Variant, handover: Handover) -> Self {
        Self { variant, handover, ..self }
    }

    pub(super) fn with_duration(self, duration: Duration) -> Self {
        Self { duration, ..self }
    }

    pub(super) fn with_phase(self, phase: f64) -> Self {
        Self { phase, ..self }
    }

    /// Only vrrpd has goals. The manual excepts a paused host with a VMAC, whose kernel attracts the other node's
    /// connections before its daemon can act. Those runs still count in the totals.
    pub(super) fn has_goals(self) -> bool {
        self.setup == Setup::Vrrpd && !(self.event == Event::HostPause && self.variant == Variant::Vmac)
    }

    pub(super) fn event(self) -> Event {
        self.event
    }

    pub(super) fn setup(self) -> Setup {
        self.setup
    }

    pub(super) fn variant(self) -> Variant {
        self.variant
    }

    pub(super) fn handover(self) -> Handover {
        self.handover
    }

    pub(super) fn duration(self) -> Duration {
        self.duration
    }

    pub(super) fn phase(self) -> f64 {
        self.phase
    }
}

/// Shows the arguments that repeat this scenario.
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let event = self.event.name();
        if self.event.is_hiccup() && self.setup == Setup::Vrrpd {
            let seconds = self.duration.as_secs_f64();
            write!(f, "hiccups {event} {} {} {seconds:.3}s", self.variant.name(), self.handover.name())
        } else {
            write!(f, "failover {event} {}", self.setup.name())
        }
    }
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Event {
    /// The master's processes stop and its frames are lost, but its link keeps the carrier.
    PowerLoss,
    /// The master's link loses the carrier.
    Cable,
    ProxyCrash,
    ProxyHang,
    /// The master's processes stop and the frames for it wait, as in the snapshot of a virtual machine.
    HostPause,
    DaemonPause,
    /// Neither node receives adverts. All other packets arrive.
    LostAdverts,
    ProxyPause,
    LinkFlap,
}

impl Event {
    pub(super) const FAILURES: [Self; 4] = [Self::PowerLoss, Self::Cable, Self::ProxyCrash, Self::ProxyHang];
    pub(super) const HICCUPS: [Self; 5] =
        [Self::HostPause, Self::DaemonPause, Self::LostAdverts, Self::ProxyPause, Self::LinkFlap];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::PowerLoss => "power-loss",
            Self::Cable => "cable",
            Self::ProxyCrash => "proxy-crash",
            Self::ProxyHang => "proxy-hang",
            Self::HostPause => "host-pause",
            Self::DaemonPause => "daemon-pause",
            Self::LostAdverts => "lost-adverts",
            Self::ProxyPause => "proxy-pause",
            Self::LinkFlap => "link-flap",
        }
    }

    pub(super) fn is_hiccup(self) -> bool {
        Self::HICCUPS.contains(&self)
    }
}

/// A program and its timing.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Setup {
    Keepalived,
    FastKeepalived,
    /// vrrpd at the fast timing, with `drain_connections`.
    Vrrpd,
}

impl Setup {
    pub(super) const ALL: [Self; 3] = [Self::Keepalived, Self::FastKeepalived, Self::Vrrpd];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Keepalived => "keepalived",
            Self::FastKeepalived => "keepalived-fast",
            Self::Vrrpd => "vrrpd-fast",
        }
    }
}

/// Each variant differs in one respect from IPv4 multicast with preemption and an unweighted check.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Variant {
    Ipv4,
    Ipv6,
    Unicast,
    Vmac,
    Nopreempt,
    WeightedCheck,
}

impl Variant {
    pub(super) const ALL: [Self; 6] =
        [Self::Ipv4, Self::Ipv6, Self::Unicast, Self::Vmac, Self::Nopreempt, Self::WeightedCheck];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ipv4 | Self::Ipv6 | Self::Unicast | Self::Vmac => self.topology().name(),
            Self::Nopreempt => "nopreempt",
            Self::WeightedCheck => "weighted",
        }
    }

    pub(super) fn topology(self) -> connections::scenario::Variant {
        match self {
            Self::Ipv4 | Self::Nopreempt | Self::WeightedCheck => connections::scenario::Variant::Ipv4,
            Self::Ipv6 => connections::scenario::Variant::Ipv6,
            Self::Unicast => connections::scenario::Variant::Unicast,
            Self::Vmac => connections::scenario::Variant::Vmac,
        }
    }
}

/// Whether the configuration has `fast_handover`.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum Handover {
    Fast,
    Plain,
}

impl Handover {
    pub(super) const ALL: [Self; 2] = [Self::Fast, Self::Plain];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast_handover",
            Self::Plain => "plain_handover",
        }
    }
}
