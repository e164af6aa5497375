//! Applies operator overrides to real servers. They take precedence over the configuration.

use std::collections::HashMap;
use std::sync::Arc;

use tracing::info;
use vrrpd_model::units::Instant;

use super::history::Cause;
use super::plan::FullPlan;
use super::pool::Pool;
use super::table::Table;
use super::{Action, RealServerOverride};

/// The operator's drain and weight overrides, by the display names of the virtual and the real server.
#[derive(Debug, Default)]
pub(super) struct Overrides(HashMap<(String, String), Arc<RealServerOverride>>);

impl Overrides {
    pub(super) fn new(overrides: Vec<RealServerOverride>) -> Self {
        let key = |entry: &RealServerOverride| (entry.server.clone(), entry.real.clone());
        Self(overrides.into_iter().map(|entry| (key(&entry), Arc::new(entry))).collect())
    }

    /// Returns when the next real server override expires.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().filter_map(|entry| entry.until).min()
    }

    /// Removes the real server overrides that have expired. Returns whether there were any.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        if self.deadline().is_none_or(|at| at > now) {
            return false;
        }
        for ((server, real), entry) in
            self.0.extract_if(|_, entry| entry.until.is_some_and(|until| until <= now))
        {
            info!(
                "The override of real server {real} in {server} has expired ({entry}); its configured weight applies again"
            );
        }
        true
    }

    /// Attaches the operator overrides to the configuration of virtual servers that are not running yet.
    pub(super) fn assign(&self, plans: &mut [FullPlan]) {
        for (plan, reals) in plans {
            for (real, _) in reals {
                let key = || (plan.title(), real.member.title());
                // Formatting the names is skipped in the common case: there may be tens of thousands.
                real.active_override = if self.0.is_empty() { None } else { self.0.get(&key()).cloned() };
            }
        }
    }

    /// Applies changed drain and weight overrides to the running real servers.
    pub(super) fn apply(&self, now: Instant, pools: &mut [Pool], table: &mut Table, out: &mut Vec<Action>) {
        for pool in pools {
            let title = pool.plan.title();
            let mut changed = Vec::new();
            for (index, real) in pool.reals.iter_mut().enumerate() {
                let wanted = self.0.get(&(title.clone(), real.title()));
                if real.plan.active_override.as_ref() != wanted {
                    real.plan.active_override = wanted.cloned();
                    changed.push(index);
                }
            }
            if changed.is_empty() {
                continue;
            }
            for index in &changed {
                pool.update_weight(*index);
            }
            // The quorum comes first, so that the end of a drain does not remove a server only to add it again.
            let change = pool.assess();
            if pool.plan.settings.lacks_fallback() {
                pool.claim_all(table);
            } else if pool.plan.sorry.is_some() && (change.is_some() || !pool.has_quorum()) {
                pool.claim_members(table);
            } else {
                for index in &changed {
                    pool.claim_real(*index, table);
                }
            }
            table.emit_changes(out);
            if let Some(change) = change {
                pool.notify_quorum(change, out);
            }
            pool.record_transitions(now, changed, Cause::Override, out);
        }
    }
}
