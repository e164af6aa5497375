//! What the supervisor does at each step of a reload, from the request to the configuration that runs or is refused.

use tracing::{error, info};
use vrrpd_sys::notify::Envelope;
use vrrpd_sys::os;

use super::configuration::Findings;
use super::inventory::Inventory;
use super::reload::Reload;
use super::supervise::Supervisor;
use crate::daemon::ipc::vrrp::{Order, StoredConfig, WorkerConfig};
use crate::daemon::process::heartbeat;
use crate::daemon::systemd;
use crate::daemon::workers::vrrp::privileges;

impl Supervisor<'_> {
    pub(super) fn reload_if_asked_again(&mut self) {
        if self.requests.take_another() {
            self.begin_reload();
        }
    }

    /// SIGHUP: a reload, or another one when this is too late for the one that is under way.
    pub(super) fn begin_reload(&mut self) {
        if !matches!(self.reload, Reload::Idle) || !self.vrrp.has_served || self.upgrade.is_under_way() {
            return self.requests.add(&mut self.reload);
        }
        self.reload();
    }

    /// Begins one; there is none.
    pub(super) fn reload(&mut self) {
        info!("Reloading ...");
        systemd::reloading();
        self.waiting.reload_begins();
        self.reload = self.requests.begin(self.options, &self.current, self.known_interfaces.names());
    }

    /// An unusable file changes nothing.
    pub(super) fn go_on_with_reload(&mut self) {
        self.reload = match std::mem::take(&mut self.reload) {
            Reload::Read(answer, marker) => {
                self.requests.answered(&answer);
                self.waiting.read(&answer);
                let usable = answer.map_err(|error| Some(error.to_string()));
                match usable
                    .and_then(|findings| findings.for_reload(&self.current.global, self.current.pools()))
                    .and_then(|findings| {
                        findings.check_authentication(|| self.current.config.unpack().model.instances)
                    }) {
                    Ok(findings) => {
                        self.fifos.end_readers();
                        Reload::EndingReaders(Box::new(findings), marker)
                    }
                    Err(reason) => {
                        drop(marker);
                        return self.refuse_reload(reason);
                    }
                }
            }
            Reload::EndingReaders(findings, marker) => {
                let mut findings = *findings;
                if findings.needs_names {
                    findings = findings.whole();
                }
                let Findings { mut model, instances, needs_names, pools, permissions, envelope, .. } =
                    findings;
                self.vrrp.trust(&mut model);
                self.mailer.reload(envelope);
                self.alerts.set_faults(model.global.mail.faults);
                let config = if needs_names {
                    StoredConfig::new(WorkerConfig::new(model, pools, permissions, &mut self.fifos))
                } else {
                    let has_instances = !instances.is_empty();
                    let config =
                        WorkerConfig::with_names(model, has_instances, pools, permissions, &mut self.fifos);
                    StoredConfig::with_instances(config, instances)
                };
                let (before, after) = (&self.current.config, &config.config);
                Inventory::add(self.inventory.as_ref(), before, after, &self.vrrp.settings);
                Reload::Running { config: Box::new(config), _marker: marker }
            }
            other => other,
        };
        if let Some(config) = self.reload.running() {
            let order = Order::Reload(config.config.clone());
            systemd::extend(heartbeat::PATIENCE_AT_START);
            self.vrrp.child.order(&order);
        }
    }

    /// What was prepared for another configuration is taken back.
    pub(super) fn keep_current(&mut self) {
        let WorkerConfig { model, mut permissions, .. } = self.current.config.unpack();
        self.mailer.reload(Envelope::new(&model.global));
        self.alerts.set_faults(model.global.mail.faults);
        self.fifos.prepare(&model.global.fifos, &permissions);
        self.fifos.settle(&mut permissions);
        self.write_inventory();
    }

    /// `reason` is what the log does not say yet.
    pub(super) fn refuse_reload(&mut self, reason: Option<String>) {
        let reason = reason.map_or(String::new(), |reason| format!(": {reason}"));
        if self.requests.gave_up() {
            info!("the configuration is read anew for the next reload{reason}");
            self.waiting.reload_given_up();
        } else {
            let retry = if self.requests.will_retry() { "; the reload will be retried" } else { "" };
            let line =
                format!("the new configuration is not usable; the old one stays in force{reason}{retry}");
            error!("{line}");
            self.answer_reload(Some(&line));
            self.control.reloaded(false);
        }
        systemd::ready();
        self.reload_if_asked_again();
    }

    pub(super) fn reloaded(&mut self) {
        let Some(config) = self.reload.take_running() else { return };
        let before = std::mem::replace(&mut self.current, config);
        let had = privileges::needed(&before.config.without_instances());
        drop(before);
        // First, so that one configuration is in use at a time: this is when a reload takes most memory.
        self.write_inventory();
        let mut config = self.current.unpack();
        if !privileges::needed(&config).is_subset(&had) {
            // What a worker has given up does not come back to it.
            self.vrrp.replace();
        }
        self.scheduled_reload.follow(&self.current.global.reload);
        self.fifos.settle(&mut config.permissions);
        self.vrrp.forget_others(&config.model);
        self.known_interfaces.set_configuration(&config.model);
        self.balance(&config);
        self.control.follow(&config, &self.options.config_id);
        self.steering.follow(&config.model.global);
        self.control.reloaded(true);
        info!("Reload complete");
        self.answer_reload(None);
        systemd::ready();
        self.show_status();
        drop(config);
        os::give_memory_back();
    }
}
