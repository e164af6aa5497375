//! What the election of a virtual router requests from the rest of its instance.

use vrrpd_model::units::{AdvertInterval, WirePriority};

use super::conditions::Path;
use super::state::{Peer, State};

/// One request of an election.
#[derive(Clone, Copy, Debug)]
pub enum Effect<'a> {
    SendAdvert(WirePriority),
    /// Add the VIPs, routes and rules, and announce the VIPs, unless they are withheld.
    AddVips,
    RemoveVips,
    /// Adapt the VIPs and routes to a change of interfaces or MAC addresses. The field is the previous path.
    UpdateVips(&'a Path),
    /// Apply Accept_Mode to VIPs that a previous VRRP process has added.
    BlockVips,
    /// Refuse no connection to the VIPs until the handover that is beginning has ended.
    DropRefusals,
    AnnounceVips,
    /// Announce the source address of adverts.
    AnnounceSource,
    /// The election has entered this state.
    Entered(State),
    /// The state for status output or notify scripts may have changed without a transition: VIPs are withheld, the
    /// instance resumes, or a handover begins or is abandoned.
    ReportState,
    PriorityChanged,
    /// A backup accepts another master than before, or a stalled master has found none.
    MasterChanged,
    /// A master has received an advert from one that should yield.
    LowerMaster(Peer, AdvertInterval),
    /// Repair the neighbor caches that such a master has changed. In a flood, not every advert `is_answered`.
    AnswerLowerPriority {
        is_answered: bool,
    },
}
