//! The steps between reading a configuration and applying it, which a reload and its preview share: validation, a trial
//! of the changed probes, a poll of the other nodes, and the plan.

use std::collections::HashSet;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, MaybeDone, maybe_done};
use tokio::time::timeout;
use vrrpd_control::moves::POLL_TIMEOUT;
use vrrpd_control::nodes::ReloadQuery;
use vrrpd_model::cluster::{NodeSettings, ServerSettings};
use vrrpd_model::config::{Model, VrrpTakeover};
use vrrpd_plan::{ClusterFacts, Facts, NewLint, Plan, ProbeResults};
use vrrpd_proto::takeover::services::Condition;

use super::lints;
use super::skipped_files;
use crate::daemon::ipc::state_records::{Records, name_hash};
use crate::daemon::ipc::vrrp::StoredConfig;
use crate::daemon::supervisor::children::ControlProcess;
use crate::daemon::supervisor::commands::AdminStore;
use crate::daemon::supervisor::recovery::Recovery;
use crate::daemon::supervisor::reload_policy::ReloadPolicy;
use crate::daemon::workers::checker::{ProcessSettings, try_probes};
use crate::daemon::workers::config_reader::{LoadedConfig, ReadResult, UnusableConfig};

/// The parts of the running daemon that a review consults.
pub(crate) struct Running<'a> {
    pub(crate) config: &'a StoredConfig,
    pub(crate) recovery: &'a Recovery,
    pub(crate) admin: &'a AdminStore,
    pub(crate) control: &'a mut ControlProcess,
}

/// Decides whether a configuration that has been read is valid enough to replace the running one.
pub(super) fn validate(
    read: ReadResult,
    running: &Running<'_>,
    policy: ReloadPolicy,
) -> Result<LoadedConfig, UnusableConfig> {
    let current = running.config;
    // First, because a skipped file also causes other errors, such as an empty configuration.
    if policy != ReloadPolicy::Force {
        skipped_files::check(&current.sources, read.sources())?;
    }

    let instances = || current.config.vrrp_model().instances;
    let mut config = read.for_reload(&current.global.place, current.servers(), instances)?;
    if policy != ReloadPolicy::Force
        && let Some(errors) = config.errors.added_to(&current.errors)
    {
        return Err(UnusableConfig::NewErrors(errors));
    }
    config.errors.keep_times(&current.errors);
    Ok(config)
}

/// Like [`validate`], before an upgrade. The new binary judges the errors, because it may know more keywords.
pub(super) fn validate_for_upgrade(
    read: ReadResult,
    running: &Running<'_>,
) -> Result<LoadedConfig, UnusableConfig> {
    skipped_files::check(&running.config.sources, read.sources())?;
    validate(read, running, ReloadPolicy::Force)
}

/// A comparison of a valid configuration with the running one.
pub(crate) struct Review {
    old: Model,
    new: Model,
    lints: Vec<NewLint>,
    observations: MaybeDone<LocalBoxFuture<'static, (ProbeResults, ClusterFacts)>>,
}

impl Review {
    /// Creates the review for a request that gets no reply, such as SIGHUP. Only a `vrrp_takeover` block can make the plan
    /// reject it, so without one nothing is compared.
    pub(super) fn of_takeovers(current: &StoredConfig, next: &LoadedConfig) -> Self {
        let running = current.config.without_instances().model;
        let has_none = running.without_servers().takeovers.is_empty()
            && next.model.without_instances().takeovers.is_empty();
        let [old, new] =
            if has_none { Default::default() } else { current.unpack_with(&next.model, &next.servers) };
        Self { old, new, lints: Vec::new(), observations: MaybeDone::Done(Default::default()) }
    }

    /// Creates a review that tries the changed probes and polls the other nodes.
    pub(super) fn observing(running: &mut Running<'_>, next: &LoadedConfig) -> Self {
        let [old, new] = running.config.unpack_with(&next.model, &next.servers);
        let lints = lints::added(running.config, next, &old, &new);
        let checks = vrrpd_plan::changed_probes(&old, &new);
        let answer = (!old.global.nodes.is_empty() && old != new).then(|| {
            let servers = ServerSettings::of_each(next.servers.iter().map(|one| one.server.unpack()), &new);
            let settings =
                NodeSettings { virtual_servers: Some(servers.collect()), ..NodeSettings::of(&new) };
            running
                .control
                .query_reload(ReloadQuery::new(settings, checks.iter().map(|one| one.name.clone()).collect()))
        });
        let cluster = async {
            let Some(answer) = answer else { return ClusterFacts::default() };
            timeout(POLL_TIMEOUT, answer)
                .await
                .ok()
                .and_then(Result::ok)
                .unwrap_or_else(ClusterFacts::unavailable)
        };
        let confinement = running.config.confinement.reloaded(next.account, &new.global);
        let probes = try_probes(checks, ProcessSettings::new(&old.global.process, confinement));
        Self {
            old,
            new,
            lints,
            observations: maybe_done(async { tokio::join!(probes, cluster) }.boxed_local()),
        }
    }

    /// Waits until [`Self::into_plan`] can be called. Cancel-safe.
    pub(super) async fn observed(&mut self) {
        (&mut self.observations).await;
    }

    /// Makes the plan for the node's current state.
    pub(super) fn into_plan(self, running: &Running<'_>, policy: ReloadPolicy) -> Plan {
        let Self { old, new, lints, observations } = self;
        let records =
            if old.instances.is_empty() { Records::default() } else { running.recovery.states().records() };
        let (probes, cluster) = std::pin::pin!(observations).take_output().unwrap_or_default();
        let node_maintenance = running.admin.node_maintenance();
        let is_forced = policy == ReloadPolicy::Force;
        let mut facts = Facts { node_maintenance, probes, cluster, lints, is_forced, ..Facts::default() };
        let maintenance: HashSet<_> = running.admin.maintenance_keys().collect();
        for instance in &old.instances {
            let key = instance.key();
            facts.states.extend(records.instance(&key).map(|record| (instance.name.clone(), record.state)));
            facts.maintenance.extend(maintenance.contains(&key).then(|| instance.name.clone()));
        }
        let active = old.takeovers.iter().filter(|takeover| may_run_services(takeover, &records));
        facts.active_takeovers = active.map(|takeover| takeover.name.clone()).collect();

        let mut plan = vrrpd_plan::plan(&old, &new, &facts);
        if policy == ReloadPolicy::RejectWarnings {
            plan.deny_warnings();
        }
        plan
    }
}

fn may_run_services(takeover: &VrrpTakeover, records: &Records) -> bool {
    takeover
        .services()
        .any(|service| records.services.get(&name_hash(&service.name)) != Some(&Condition::Stopped))
        || records.left_running.iter().any(|(owner, _)| *owner == name_hash(&takeover.name))
}
