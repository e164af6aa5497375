//! Fixtures shared by the unit tests of this crate.

pub(crate) mod cluster;
pub(crate) mod pair;

use std::time::Duration;

use vrrpd_config::{Request, read};
use vrrpd_model::config::Model;
use vrrpd_model::units::{AdvertInterval, Instant, Priority, Seconds};
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::vrrp::{AdvertStatus, Counters, Reason, State};

use crate::api::Explanation;
use crate::state::{Description, StateCache};

pub(crate) fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

/// Parses the text of a configuration file.
pub(crate) fn model(text: &str) -> Model {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    std::fs::write(&file, text).unwrap();
    read(&Request::offline(&file)).for_start().unwrap()
}

/// Returns a state cache for the text of a configuration file, without any instance status.
pub(crate) fn cache_for(text: &str) -> StateCache {
    let mut cache = StateCache::default();
    cache.set_description(Description::of(&model(text), "node1"));
    cache
}

/// Returns the reply to `vrrpd why`.
pub(crate) fn explain(cache: &StateCache, name: Option<&str>) -> Explanation {
    cache.explain(name, cache.node(name).unwrap())
}

/// Returns the status of an instance that has no faults, conflicts or services.
pub(crate) fn instance_status(state: State) -> InstanceStatus {
    InstanceStatus {
        rank: None,
        group_master: None,
        client_probe: None,
        drain: None,
        drain_warning: None,
        hiccups: Vec::new(),
        state,
        reason: Reason::Start,
        since: Instant::ZERO,
        deadline: None,
        priority: Priority::new(150).unwrap(),
        source: None,
        faults: Vec::new(),
        master: None,
        last_master: None,
        master_interval: AdvertInterval::V2(Seconds::new(1).unwrap()),
        last_advert: None,
        counters: Counters::default(),
        admin_override: None,
        conflicts: Vec::new(),
        pending: None,
        awaited_master: None,
        takeover: None,
        needs_lease: false,
        lease_blocker: None,
        is_preempting: false,
        etcd_error: None,
        waits_for_fence: None,
        fence_error: None,
        is_notifying: false,
        notified_at: None,
        is_master_unheard: false,
        reported_master: None,
        is_master_not_in_peers: false,
        foreign_vips: Vec::new(),
        lacks_vip: false,
        penalties: Vec::new(),
        adverts: AdvertStatus::Unknown,
    }
}
