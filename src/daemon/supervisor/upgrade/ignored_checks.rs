//! Keeps an upgrade or a rollback from changing which failing health checks are ignored.
//!
//! vrrpd 0.1.0 ignored more checks until their first success than this version does. Counting one that has always failed
//! would put a working node into FAULT, so it stays ignored until it succeeds or the daemon is restarted.

use rustc_hash::FxHashSet;
use vrrpd_model::config::virtual_server::{Checker, MiscCheck};
use vrrpd_model::config::{Command, Model, Test, VirtualServer, VrrpScript};

use super::UpgradeHandover;
use crate::daemon::ipc::vrrp::PackedServer;
use crate::daemon::workers::config_reader::LoadedConfig;

/// The health checks that the previous binary ignored until their first success. The supervisor records that success
/// separately.
#[derive(Debug, Default)]
pub(crate) struct IgnoredChecks {
    scripts: FxHashSet<Test>,
    misc_checks: FxHashSet<Command>,
}

impl IgnoredChecks {
    pub(crate) fn inherit(handover: &UpgradeHandover, config: &LoadedConfig) -> Self {
        let by_former_rule = || tests(formerly_ignored(config.model.without_instances()));
        let misc_checks = handover.model.virtual_servers.iter().flat_map(misc_checks);
        Self {
            scripts: handover.ignored_checks.clone().unwrap_or_else(by_former_rule).into_iter().collect(),
            misc_checks: misc_checks
                .filter(|check| check.unproven)
                .map(|check| check.command.clone())
                .collect(),
        }
    }

    /// Marks the inherited checks in a configuration that is about to run.
    pub(crate) fn apply(&self, config: &mut LoadedConfig) {
        for script in config.model.scripts_mut() {
            script.unproven |= self.scripts.contains(&script.test);
        }
        if self.misc_checks.is_empty() {
            return;
        }
        for packed in config.servers.iter_mut().filter(|packed| packed.has_scripts()) {
            let mut server = packed.server.unpack();
            for checker in server.real_servers.iter_mut().flat_map(|real| real.checkers.iter_mut()) {
                if let Checker::Misc(check) = checker {
                    check.unproven |= self.misc_checks.contains(&check.command);
                }
            }
            *packed = PackedServer::new(&server, packed.fingerprint);
        }
    }

    /// Records which checks of the running `model` are ignored. The others are listed as having succeeded, so that a
    /// rollback to 0.1.0 does not move a VIP or traffic to a dead service.
    pub(crate) fn save(model: &Model, handover: &mut UpgradeHandover) {
        handover.ignored_checks = Some(tests(formerly_ignored(model).filter(|script| script.unproven)));
        let counted = tests(formerly_ignored(model).filter(|script| !script.unproven));
        let proven: FxHashSet<Test> = handover.proven.drain(..).chain(counted).collect();
        handover.proven.extend(proven);
        let counted = model.virtual_servers.iter().flat_map(misc_checks).filter(|check| !check.unproven);
        handover.checker.proven.extend(counted.map(|check| check.command.clone()));
    }
}

fn formerly_ignored(model: &Model) -> impl Iterator<Item = &VrrpScript> {
    model.scripts.iter().filter(|script| model.formerly_ignored_checks.contains(&script.name))
}

fn tests<'m>(scripts: impl Iterator<Item = &'m VrrpScript>) -> Vec<Test> {
    scripts.map(|script| script.test.clone()).collect()
}

fn misc_checks(server: &VirtualServer) -> impl Iterator<Item = &MiscCheck> {
    let checkers = server.real_servers.iter().flat_map(|real| real.checkers.iter());
    checkers.filter_map(|checker| if let Checker::Misc(check) = checker { Some(check) } else { None })
}
