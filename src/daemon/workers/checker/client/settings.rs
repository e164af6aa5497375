//! The part of the configuration that a check client depends on.

use vrrpd_model::config::{Probe, ProcessOptions, Scheduling, TlsClient};
use vrrpd_sys::checker::{CheckNeeds, Vips};

use crate::daemon::ipc::check_client::{Setup, ToCheckClient};
use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::tls_reader::ca_files;

/// The settings that all check clients have in common.
#[derive(Clone, Debug)]
pub(crate) struct ProcessSettings {
    confinement: Confinement,
    scheduling: Scheduling,
}

impl ProcessSettings {
    pub(crate) fn of(config: &WorkerConfig) -> Self {
        Self::new(&config.model.global().process, config.confinement)
    }

    pub(crate) fn new(process: &ProcessOptions, confinement: Confinement) -> Self {
        // `checker_process_name` keeps identifying one process.
        let scheduling = Scheduling { name: process.name.clone(), ..process.of_checkers() };
        Self { confinement, scheduling }
    }

    fn setup(self, needs: CheckNeeds) -> Setup {
        Setup { confinement: self.confinement, needs, scheduling: self.scheduling }
    }
}

/// The settings of one check client.
#[derive(Debug)]
pub(crate) struct ClientSettings {
    setup: Setup,
    /// The `SSL` block, if the client runs an `SSL_GET`.
    ssl_block: TlsClient,
    /// The `ca_file` of each probe that has one.
    ca_files: Vec<TlsClient>,
    vips: Vips,
}

impl ClientSettings {
    /// Returns the settings of the client for real servers, or `None` if none of their checks reads a reply.
    pub(crate) fn for_real_servers(config: &WorkerConfig, vips: Vips) -> Option<Self> {
        let needs = Some(config.client_needs()).filter(|needs| needs.reads_replies())?;
        let ssl_block =
            if needs.uses_tls() { config.model.global().balancing.tls.clone() } else { TlsClient::default() };
        Some(Self { setup: ProcessSettings::of(config).setup(needs), ssl_block, ca_files: Vec::new(), vips })
    }

    /// Returns the settings of the client for the probes in `list`, or `None` if none of them reads a reply.
    pub(crate) fn for_probes(process: ProcessSettings, list: &ProbeList) -> Option<Self> {
        Some(Self::for_any_probes(process, list.probes()))
            .filter(|settings| settings.setup.needs.reads_replies())
    }

    pub(super) fn for_any_probes<'p>(
        process: ProcessSettings,
        probes: impl Iterator<Item = &'p Probe> + Clone,
    ) -> Self {
        Self {
            setup: process.setup(CheckNeeds::of_probes(probes.clone())),
            ssl_block: TlsClient::default(),
            ca_files: ca_files(probes),
            vips: Vips::default(),
        }
    }

    pub(super) fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Returns the message that passes the remaining settings to a running client.
    pub(super) fn message(&self) -> ToCheckClient {
        ToCheckClient::Configure(self.ssl_block.clone(), self.vips.clone())
    }

    /// Returns the only TLS files that the client may request.
    pub(super) fn tls_files(&self) -> Vec<TlsClient> {
        std::iter::once(&self.ssl_block).chain(&self.ca_files).cloned().collect()
    }

    /// Whether a client that was started with these settings can continue with `next`. It cannot change its
    /// privileges, and must not keep a private key that is no longer configured.
    pub(super) fn can_change_to(&self, next: &Self) -> bool {
        let (needs, next_needs) = (self.setup.needs, next.setup.needs);
        self.setup.confinement == next.setup.confinement
            && needs.capabilities() == next_needs.capabilities()
            && needs.uses_tls() == next_needs.uses_tls()
            && self.ssl_block == next.ssl_block
    }
}
