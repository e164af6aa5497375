//! The resources that all health check probes share.

use vrrpd_model::config::TlsClient;
use vrrpd_proto::balancer::{Outcome, Target};

use super::client::Client;
use super::error::ProbeError;
use super::misc::Programs;
use super::vips::Vips;
use crate::script::ScriptPermissions;

/// The shared resources that probes need: script permissions, the TLS context and the list of VIPs.
#[derive(Clone, Debug)]
pub struct ProbeContext {
    programs: Programs,
    client: Client,
    vips: Vips,
}

impl ProbeContext {
    /// Creates the context from the script permissions and the `SSL` block.
    pub fn new(permissions: ScriptPermissions, tls: TlsClient) -> Self {
        Self { programs: Programs::new(permissions), client: Client::new(tls), vips: Vips::default() }
    }

    /// Sets the VIPs, which a health check may use as its `bindto` address although another node may hold
    /// them.
    #[must_use]
    pub fn with_vips(self, vips: Vips) -> Self {
        Self { vips, ..self }
    }

    pub(super) fn programs(&self) -> &Programs {
        &self.programs
    }

    pub(super) fn tls_client(&self) -> &Client {
        &self.client
    }

    /// Converts a probe's error to its outcome. A check that is bound to a VIP has no result while this node
    /// does not hold the VIP.
    pub(super) fn outcome_of(&self, error: ProbeError, target: &Target) -> Outcome {
        match error {
            ProbeError::NoSource(message)
                if target.source.is_some_and(|source| self.vips.contains(source)) =>
            {
                Outcome::Unknown(message)
            }
            error => error.into(),
        }
    }
}
