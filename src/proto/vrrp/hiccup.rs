//! A brief failure after which a master has continued or recovered, for `vrrpd why`.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// An interruption of this node or of its master, which is displayed as a sentence without a full stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hiccup {
    began: Instant,
    length: Duration,
    cause: HiccupCause,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HiccupCause {
    /// The VRRP process of this master did not run.
    Pause,
    /// The `vrrp_script` with this name made this master give up its VIPs.
    Check(String),
    /// The interface with this name did so.
    Link(String),
    /// This backup took over from the master with this address, which has returned.
    SilentMaster(IpAddr),
    /// The backup with this address took over, because it received no adverts of this master.
    LostAdverts(IpAddr),
}

impl Hiccup {
    pub(crate) fn new(began: Instant, length: Duration, cause: HiccupCause) -> Self {
        Self { began, length, cause }
    }

    pub fn began(&self) -> Instant {
        self.began
    }

    pub fn length(&self) -> Duration {
        self.length
    }

    pub fn cause(&self) -> &HiccupCause {
        &self.cause
    }
}

impl HiccupCause {
    /// Returns the code for JSON output.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Check(_) => "check",
            Self::Link(_) => "link",
            Self::SilentMaster(_) => "silent_master",
            Self::LostAdverts(_) => "lost_adverts",
        }
    }
}

impl fmt::Display for Hiccup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.length.as_secs_f64();
        match &self.cause {
            HiccupCause::Pause => {
                write!(f, "this host or vrrpd was paused, and sent no advert for {seconds:.1} s")
            }
            HiccupCause::Check(name) => {
                write!(f, "check {name} failed, and passed again after {seconds:.1} s")
            }
            HiccupCause::Link(name) => write!(f, "interface {name} was down for {seconds:.1} s"),
            HiccupCause::SilentMaster(master) => {
                write!(f, "this node took over from {master}, which was silent for {seconds:.1} s")
            }
            HiccupCause::LostAdverts(backup) => {
                write!(
                    f,
                    "{backup} took over, because this node's adverts did not reach it for {seconds:.1} s"
                )
            }
        }
    }
}
