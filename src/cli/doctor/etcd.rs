//! Points out etcd 3.4, whose default settings can cost a healthy master its lease.

use std::sync::Arc;

use vrrpd_doctor::Report;
use vrrpd_model::config::{LeaseStore, Model};

/// Drops the privileges of the process, and asks etcd clusters for their versions. The daemon has the client for that.
pub(super) type ReadEtcdVersions = fn(&[Arc<LeaseStore>]) -> Vec<Option<String>>;

/// It is only a note, because etcd does not report whether pre-vote is on.
const PRE_VOTE: &str = "the lease uses etcd 3.4, which has pre-vote off by default; make sure that every member runs with \
                        `--pre-vote` (ETCD_PRE_VOTE=true), or a member that returns can interrupt the master";

/// Adds a note for each etcd cluster that runs version 3.4, to the first instance that uses it.
pub(super) fn add_notes(model: &Model, report: &mut Report, read_versions: ReadEtcdVersions) {
    let mut stores: Vec<Arc<LeaseStore>> = Vec::new();
    let mut instances = Vec::new();
    for takeover in &model.takeovers {
        if let Some(store) = &takeover.lease
            && !stores.iter().any(|known| known.servers == store.servers && known.hosts == store.hosts)
            && let Some(instance) =
                report.instances.iter().position(|one| takeover.members.contains(&one.name))
        {
            stores.push(store.clone());
            instances.push(instance);
        }
    }
    if stores.is_empty() {
        return;
    }

    for (instance, version) in instances.into_iter().zip(read_versions(&stores)) {
        if version.is_some_and(|version| version.starts_with("3.4.")) {
            report.instances[instance].notes.push(PRE_VOTE.to_owned());
        }
    }
}
