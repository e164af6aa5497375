//! Validates tracking weights, which an address owner or a sync group member may not use.

use vrrpd_model::units::{Priority, Weight};

use super::instance::Block;
use crate::fault::Fault;
use crate::text::Position;

/// The reasons why a weight is not allowed.
const OWNER: &str = "has no weight at priority 255";
const MEMBER: &str = "has no weight in a sync group without `sync_group_tracking_weight`";

impl Block<'_, '_> {
    /// Reports and removes tracking entries whose weights are not allowed.
    pub(super) fn tracked(&mut self, priority: Priority) {
        let why = match (priority.is_owner(), self.draft.grouped) {
            (true, _) => Some(OWNER),
            (false, Some(false)) => Some(MEMBER),
            (false, _) => None,
        };
        self.tracked_interfaces(why);
        let Some(why) = why else { return };
        let weighs = |weight: Weight| !weight.is_fault();
        let mut found: Vec<(Position, &'static str)> = Vec::new();
        let tracks = &mut self.draft.tracks;
        let scripts = tracks.scripts.extract_if(.., |tracked| weighs(tracked.value.weight));
        found.extend(scripts.map(|tracked| (tracked.place, "track_script")));
        let files = tracks.files.extract_if(.., |tracked| weighs(tracked.value.weight));
        found.extend(files.map(|tracked| (tracked.place, "track_file")));
        let bfds = tracks.bfds.extract_if(.., |tracked| weighs(tracked.value.weight));
        found.extend(bfds.map(|tracked| (tracked.place, "track_bfd")));
        for (place, keyword) in found {
            self.adjusted(place, keyword, format!("{why}; the line is left out"));
        }
    }

    /// Validates `track_interface`. As in keepalived, a sync group member's weights are reported but stay in
    /// effect.
    fn tracked_interfaces(&mut self, why: Option<&'static str>) {
        let own = self.draft.interface.as_ref().map(|interface| interface.value.clone());
        for tracked in std::mem::take(&mut self.draft.tracks.interfaces) {
            let weighs = !tracked.value.weight.is_fault();
            match why.filter(|_| weighs) {
                _ if Some(&tracked.value.name) == own.as_ref() => {
                    let what =
                        "names the instance's own interface, which counts anyway; the line is left out";
                    if weighs {
                        self.adjusted(tracked.place, "track_interface", what);
                    } else {
                        let fault = Fault::Redundant { keyword: "track_interface", what: what.to_owned() };
                        self.context.problems.add(tracked.place, fault);
                    }
                    continue;
                }
                Some(OWNER) => {
                    self.adjusted(tracked.place, "track_interface", format!("{OWNER}; the line is left out"));
                    continue;
                }
                Some(why) => self.adjusted(tracked.place, "track_interface", why),
                None => {}
            }
            self.draft.tracks.interfaces.push(tracked);
        }
    }
}
