//! Lints for track scripts that detect a failure too slowly.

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
/// A health check that needs longer than this to detect a failure causes an outage.
pub(super) const LONGEST_DETECTION: Duration = Duration::from_secs(180);

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    let failover_times = shortest_failover_times(model);
    let supplementary = supplementary_scripts(model);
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
        let Some(&takeover) = failover_times.get(script.name.as_str()) else { continue };
        let is_deliberate = supplementary.contains(script.name.as_str()) && !looks_like_milliseconds(script);
        if noticed > LONGEST_DETECTION && noticed > takeover * TOO_SLOW && !is_deliberate {
            let text = format!(
                "the script needs {} to detect a failure, and clients get no answer until then; lower `fall` or \
                 `interval`, which is in seconds",
                seconds(noticed)
            );
            add("check-too-slow", slowest_part(script), text);
        } else if noticed > ACCEPTABLE_DETECTION && noticed > takeover * TOO_SLOW {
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

/// Returns the scripts that are tracked only beside a faster check, as a test of a certificate's expiry may be.
fn supplementary_scripts(model: &Model) -> FxHashSet<&str> {
    let is_fast = |script: &&VrrpScript| script.interval * script.fall.get() <= LONGEST_DETECTION;
    let fast: FxHashSet<&str> =
        model.scripts.iter().filter(is_fast).map(|script| script.name.as_str()).collect();

    let mut supplementary: FxHashSet<&str> =
        model.scripts.iter().map(|script| script.name.as_str()).collect();
    for instance in model.instances.iter().filter(|instance| instance.track_processes.is_empty()) {
        if !instance.track_scripts.iter().any(|entry| fast.contains(entry.name.as_str())) {
            for entry in &instance.track_scripts {
                supplementary.remove(entry.name.as_str());
            }
        }
    }
    supplementary
}

/// Whether `interval` is a round number of milliseconds, such as 2000, and not of minutes or hours.
fn looks_like_milliseconds(script: &VrrpScript) -> bool {
    script.interval.as_millis().is_multiple_of(Duration::from_secs(500).as_millis())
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

pub(super) fn failover_time(instance: &VrrpInstance) -> Duration {
    master_down(instance.priority, instance.advert_interval, instance.down_timer_adverts)
}
