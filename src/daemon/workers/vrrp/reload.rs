//! From a packed configuration to one that runs. What may take long is done beside the adverts.

use std::collections::BTreeSet;
use std::future::pending;
use std::io;
use std::time::Duration;

use vrrpd_control::Identity;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::OwnInterface;
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Event;
use vrrpd_sys::kernel;
use vrrpd_sys::kernel::{FileFact, FileWatch, Ordered};
use vrrpd_sys::os;
use vrrpd_sys::script::release_units;

use super::worker::Worker;
use crate::daemon::ipc::vrrp::{PackedConfig, Report, WorkerConfig, listeners};

/// Time for rules to stand before the VMACs that they are for: one without them is better than none.
pub(super) const RULES_PATIENCE: Duration = Duration::from_secs(1);

/// Time to read what a configuration tracks: a file server may be dead.
const READING_PATIENCE: Duration = Duration::from_secs(10);

/// A configuration that can be run.
pub(super) struct Unpacked {
    config: WorkerConfig<Service>,
    fingerprints: Vec<u64>,
    identities: Vec<Identity>,
    /// What it tracks, with the numbers of the moment.
    files: (FileWatch, Vec<FileFact>),
}

impl Worker {
    /// May take long, and so happens on another thread.
    pub(super) fn unpack(&mut self, packed: PackedConfig) {
        let (before, known) = (self.fingerprints.clone(), self.engine.model().instances.clone());
        let unpack = move || {
            let mut config = packed.without_instances();
            let (instances, fingerprints) =
                packed.instances.unpack_after(&before.into_iter().zip(known).collect());
            config.model.instances = instances;
            let files = FileWatch::start(&config.model.track_files);
            let identities = Identity::of_all(&config.model.instances);
            Unpacked { config, fingerprints, identities, files }
        };
        self.unpacking = Some((kernel::now() + READING_PATIENCE, blocking::spawn_or_run(unpack)));
    }

    pub(super) fn guard(&mut self, unpacked: Unpacked) {
        let guarded = self.executor.firewall.guard_all(&unpacked.config.model.own_interfaces());
        self.executor.firewall.begin();
        self.reload = Some((guarded, kernel::now() + RULES_PATIENCE, unpacked));
    }

    pub(super) fn reload_when_guarded(&mut self) -> io::Result<()> {
        let may = |(guarded, until, _): &mut (Ordered, Instant, Unpacked)| {
            self.executor.firewall.has_done(*guarded) || *until <= kernel::now()
        };
        match self.reload.take_if(may) {
            Some((.., unpacked)) => self.reload(unpacked),
            None => Ok(()),
        }
    }

    pub(super) fn reload(&mut self, unpacked: Unpacked) -> io::Result<()> {
        let Unpacked {
            config: WorkerConfig { model, pools, permissions, fifos },
            fingerprints,
            identities,
            files,
        } = unpacked;
        self.fingerprints = fingerprints;
        self.executor.reload(permissions);
        self.executor.stores.tokens.follow(&model.takeovers);
        release_units(&self.engine.model().takeovers, &model.takeovers);
        self.executor.watch_routing(&model);
        self.executor.firewall.reconfigure(&model.global.firewall);
        self.executor.set_receive_buffer(&model.global.netlink);
        self.monitor.set_receive_buffer(&model.global.netlink);
        self.executor.promote_secondaries(self.engine.model(), Some(&model));
        self.executor.tell_through(&listeners(&model.global, &fifos, |fifo| !fifo.virtual_servers_only));
        for event in self.watches.restart(&model, files) {
            self.handle(event);
        }
        self.prepare(&model.own_interfaces());
        self.executor.sockets.want(None);
        self.engine.set_services(pools);
        self.handle(Event::Reload(Box::new(model)));
        self.set_identities(identities);
        self.arrange_states();
        self.write_states();
        self.is_reloading = true;
        Ok(())
    }

    /// Whether a reload has been carried out of which the supervisor has not heard.
    pub(super) fn has_reloaded(&self) -> bool {
        self.is_reloading && !self.engine.is_reloading() && self.executor.has_done_everything()
    }

    /// The supervisor is told when the last instance runs the new configuration and nothing of the old one is left: it
    /// forgets that then, and may let another worker take over at once, with which lines that wait would be lost.
    pub(super) fn report_reload(&mut self) {
        if self.has_reloaded() && !self.has_lines {
            self.is_reloading = false;
            self.want_own_packets();
            self.remembered.extend(self.engine.ids());
            self.report(Report::Reloaded);
            // There were two configurations for a moment.
            os::give_memory_back();
        }
    }

    /// Until the next reload there are no other virtual routers here.
    pub(super) fn want_own_packets(&mut self) {
        let wanted =
            self.engine.model().instances.iter().map(|instance| instance.vrid).collect::<BTreeSet<_>>();
        self.executor.sockets.want(Some(wanted));
    }

    /// Lets the interfaces that will be needed exist before anybody needs them.
    pub(super) fn prepare(&mut self, wanted: &[OwnInterface]) {
        self.handle(Event::Prepare(wanted));
        while let Some(fact) = self.monitor.try_next() {
            self.see(fact);
        }
    }
}

/// The configuration that is being unpacked, `None` when a file that it tracks cannot be read in time; for ever while none
/// is. Cancel-safe.
pub(super) async fn unpacked(unpacking: &mut Option<(Instant, Task<Unpacked>)>) -> Option<Unpacked> {
    let Some((until, task)) = unpacking else { return pending().await };
    let unpacked = tokio::select! {
        unpacked = task => Some(unpacked),
        () = kernel::rest_until(*until) => None,
    };
    *unpacking = None;
    unpacked
}
