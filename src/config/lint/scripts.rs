//! Lints for track scripts that detect a failure too slowly or never.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::{Model, VrrpInstance, VrrpScript};
use vrrpd_model::text::seconds;
use vrrpd_model::units::master_down;

use super::Finding;

/// A track script is too slow if detecting a failure takes longer than this multiple of the VRRP failover
/// time.
const TOO_SLOW: u32 = 10;
/// A track script that detects a failure within this time is never reported as too slow.
const ACCEPTABLE_DETECTION: Duration = Duration::from_secs(30);

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let failover_times = shortest_failover_times(model);
    let omitted: FxHashSet<&str> =
        model.omitted_scripts.iter().map(|omitted| omitted.name.as_str()).collect();
    for script in &model.scripts {
        let mut add = |code, keyword, text| {
            found.push(Finding { code, block: "vrrp_script", name: script.name.clone(), keyword, text });
        };
        let noticed = script.interval * script.fall.get();
        if let Some(timeout) = script.timeout.filter(|timeout| *timeout > noticed) {
            let text = format!(
                "a hung script times out only after {}, while a failing script is detected after {}; \
                 lower `timeout`",
                seconds(timeout),
                seconds(noticed)
            );
            add("check-timeout", "timeout", text);
        }
        let Some(&takeover) = failover_times.get(script.name.as_str()) else {
            // A file without instances may be included by a file whose instances track the script.
            let may_be_fragment = model.instances.is_empty();
            // An ignored `track_script` entry has already been reported as an error.
            let has_ignored_entry = omitted.contains(script.name.as_str());
            if !may_be_fragment && !has_ignored_entry {
                let text = "no instance tracks this script, so it never runs and cannot cause a failover; add it \
                     to a `track_script` block";
                add("untracked-check", "vrrp_script", text.to_owned());
            }
            continue;
        };
        if noticed > ACCEPTABLE_DETECTION && noticed > takeover * TOO_SLOW {
            let text = format!(
                "the script needs {} to detect a failure, while a VRRP failover takes {}; lower \
                 `interval` or `fall`",
                seconds(noticed),
                seconds(takeover)
            );
            add("check-outlives-failover", slowest_part(script), text);
        }
    }
}

/// Maps the name of each tracked script to the shortest failover time among the instances that track it.
fn shortest_failover_times(model: &Model) -> FxHashMap<&str, Duration> {
    let mut times = FxHashMap::default();
    for instance in &model.instances {
        let time = failover_time(instance);
        for script in &instance.track_scripts {
            let shortest = times.entry(script.name.as_str()).or_insert(time);
            *shortest = time.min(*shortest);
        }
    }
    times
}

/// Returns the keyword, `interval` or `fall`, that is to blame for a track script's slow failure detection.
fn slowest_part(script: &VrrpScript) -> &'static str {
    if script.interval >= ACCEPTABLE_DETECTION { "interval" } else { "fall" }
}

fn failover_time(instance: &VrrpInstance) -> Duration {
    master_down(instance.priority, instance.advert_interval, instance.down_timer_adverts)
}
