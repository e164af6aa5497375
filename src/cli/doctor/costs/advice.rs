//! Chooses the lines to propose for a profile. It follows the limits that the manual states for each keyword.

use std::time::Duration;

use vrrpd_config::lint::Detects;
use vrrpd_model::units::Rank;

use super::profile::{Check, DRAIN_LINE, Feature, Profile};
use super::{Cost, Downtime, Event, Proposal, Site};

const FAST_INTERVAL: Duration = Duration::from_millis(100);
/// A site with a shorter `advert_int` has chosen its timing.
const SLOW_INTERVAL: Duration = Duration::from_secs(1);
/// A failure of the service that is detected this soon needs no other check.
const GOOD_DOWNTIME: Duration = Duration::from_secs(1);

pub(super) struct Advice {
    pub(super) proposals: Vec<Proposal>,
    /// Why a line is not proposed, and what to consider for one that is.
    pub(super) notes: Vec<String>,
    /// The profile with all proposed lines.
    pub(super) profile: Profile,
}

/// `costs` are those of a power loss, a crash, a hang and a planned move.
pub(super) fn advise(profile: &Profile, costs: &[Cost; 4], site: &Site<'_>) -> Advice {
    let mut advice = Advice { proposals: Vec::new(), notes: Vec::new(), profile: profile.clone() };
    let [_, crash, hang, _] = costs;
    let is_good =
        |cost: &Cost| matches!(&cost.downtime, Downtime::Range(range) if *range.end() <= GOOD_DOWNTIME);

    advice.add_fast_timing();
    if !(is_good(crash) && is_good(hang) || profile.is_ranked()) {
        advice.add_probe(site);
    }
    if profile.has(Feature::VirtualServer) {
        advice.add_sync_daemon();
    } else if !profile.has(Feature::Drain) {
        advice.add_drain();
    }
    advice
}

impl Advice {
    fn add_fast_timing(&mut self) {
        if self.profile.advert_interval < SLOW_INTERVAL {
            return;
        }
        let obstacles = [
            (Feature::Takeover, "a needless failover restarts the services"),
            (Feature::Database, "a needless failover of a database is costly"),
            (Feature::NotifyScripts, "a needless failover runs the notify scripts"),
            (Feature::ManyInstances, "this node has hundreds of instances"),
            (Feature::IpsecAh, "VRRPv3 has no `auth_type AH`"),
        ];
        if self.refuses("a shorter `advert_int`", &obstacles) {
            return;
        }

        self.profile.timing =
            vec!["version 3".to_owned(), format!("advert_int {}", FAST_INTERVAL.as_secs_f64())];
        self.profile.advert_interval = FAST_INTERVAL;
        self.proposals.push(Proposal {
            lines: self.profile.timing.clone(),
            is_global: false,
            is_simultaneous: true,
            events: vec![Event::PowerLoss, Event::Crash, Event::Hang, Event::PlannedMove],
        });
        if self.profile.has(Feature::Password) {
            self.notes.push(
                "VRRPv3 has no password, so delete the `authentication` block with that change".to_owned(),
            );
        }
        self.notes.push("keep `advert_int 1` on a link that loses packets".to_owned());
    }

    fn add_probe(&mut self, site: &Site<'_>) {
        let profile = &self.profile;
        // A web server on a router is not what its clients use.
        if profile.has(Feature::Takeover) || profile.has(Feature::VirtualServer) || profile.only_forwards() {
            return;
        }
        let obstacles = [
            (Feature::Database, "the VIP must follow the database's role"),
            (
                Feature::NotifyScripts,
                "it must pass on the backup too, where a notify script may stop the service",
            ),
            (Feature::NoPreempt, "it needs preemption, and the instance has `nopreempt`"),
        ];
        let mut priorities = profile.peer_priority.into_iter().chain([profile.priority]);
        if !priorities.all(|priority| (Rank::MIN_HEALTHY..u8::MAX).contains(&priority)) {
            return self.notes.push(format!("`probe` needs priorities from {} to 254", Rank::MIN_HEALTHY));
        }
        if self.refuses("`probe`", &obstacles) {
            return;
        }

        let Some(arguments) = (site.find_probe)(self.profile.requested_url.as_deref()) else {
            return self.notes.push(
                "a `probe` line can test the service, but no HTTP or DNS server answers on this node's loopback address; \
                 see `man vrrpd-probes`"
                    .to_owned(),
            );
        };
        self.profile.checks.push(Check::ranking(Detects::CrashAndHang));
        self.propose(format!("probe {arguments}"), &[Event::Crash, Event::Hang]);
    }

    fn add_drain(&mut self) {
        let obstacles = [
            (Feature::DrainObstacle, "it has no effect on this instance"),
            (Feature::Database, "clients must not stay on a database that has lost its role"),
            (Feature::NotifyScripts, "a notify script may stop the service, or move the VIP in a cloud"),
            (Feature::Gateway, "it does not keep the connections that a gateway forwards"),
        ];
        if !self.refuses("`drain_connections`", &obstacles) {
            self.profile.lines.push(DRAIN_LINE.to_owned());
            self.profile.features.push(Feature::Drain);
            self.propose(DRAIN_LINE.to_owned(), &[Event::PlannedMove]);
        }
    }

    fn add_sync_daemon(&mut self) {
        if let Some(line) = self.profile.missing_sync_daemon.take() {
            let events = vec![Event::PowerLoss, Event::PlannedMove];
            self.proposals.push(Proposal {
                lines: vec![line],
                is_global: true,
                is_simultaneous: false,
                events,
            });
        }
    }

    fn propose(&mut self, line: String, events: &[Event]) {
        let events = events.to_vec();
        self.proposals.push(Proposal { lines: vec![line], is_global: false, is_simultaneous: false, events });
    }

    /// Whether the profile has one of the `obstacles` to `subject`. If so, adds a note with its reason.
    fn refuses(&mut self, subject: &str, obstacles: &[(Feature, &str)]) -> bool {
        let found = obstacles.iter().find(|(feature, _)| self.profile.has(*feature));
        self.notes.extend(found.map(|(_, reason)| format!("{subject} is not proposed, because {reason}")));
        found.is_some()
    }
}
