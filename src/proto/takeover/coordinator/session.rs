//! The etcd lease of one `vrrp_takeover` block, the etcd health probe, and the queries that both send.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{LeaseStore, StoreLoss, VrrpTakeover};
use vrrpd_model::units::{Instant, stable_hash};

use super::effect::{EtcdQuery, TakeoverEffect};
use super::view::Context;
use crate::takeover::lease::{EtcdProbe, Intent, Lease, LeaseId, Query, QueryId, QueryReply, Timeouts};

/// An etcd lease as saved for a restart of the VRRP worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedLease {
    /// Name of the `vrrp_takeover` block.
    pub takeover: String,
    pub id: LeaseId,
    /// Until when the VIPs may be held.
    pub until: Option<Instant>,
}

/// The etcd state of one `vrrp_takeover` block: the lease that its instances need to be MASTER, and the etcd
/// health probe.
#[derive(Debug)]
pub(super) struct EtcdSession {
    takeover: String,
    store: Arc<LeaseStore>,
    lease: Lease,
    probe: EtcdProbe,
    /// The name under which etcd records that this node may need fencing. It is kept after a reload removes
    /// fencing, so that the record is still deleted.
    fencing_name: Option<String>,
}

impl EtcdSession {
    /// Creates the etcd state of a `vrrp_takeover` block, or returns `None` if `settings` configures no
    /// lease.
    pub(super) fn new(settings: &VrrpTakeover) -> Option<Self> {
        let store = settings.lease.clone()?;
        let mut session = Self {
            takeover: settings.name.clone(),
            lease: Lease::new(&settings.name, store.ttl, store.on_loss),
            store,
            probe: EtcdProbe::default(),
            fencing_name: None,
        };
        session.reconfigure(settings);
        Some(session)
    }

    /// Applies new settings and keeps the lease: changed endpoints are assumed to belong to the same etcd cluster.
    pub(super) fn reconfigure(&mut self, settings: &VrrpTakeover) {
        let Some(store) = &settings.lease else { return };
        self.lease.reconfigure(store.ttl, store.on_loss);
        // Also with unchanged settings, because the etcd cluster ID is learned again after a reload.
        self.probe.restart();
        self.store = store.clone();
        if let Some(fences) = &settings.fence {
            self.fencing_name = Some(fences.own.clone());
        }
    }

    pub(super) fn lease(&self) -> &Lease {
        &self.lease
    }

    pub(super) fn lease_mut(&mut self) -> &mut Lease {
        &mut self.lease
    }

    pub(super) fn probe(&self) -> &EtcdProbe {
        &self.probe
    }

    pub(super) fn probe_mut(&mut self) -> &mut EtcdProbe {
        &mut self.probe
    }

    /// Returns when the etcd lease or the etcd health probe next has a timer due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.lease.deadline(), self.probe.deadline(&self.lease)])
    }

    /// Acquires, keeps or releases the etcd lease according to `intent`. `is_clean` means that no service may run here.
    pub(super) fn advance_lease(
        &mut self,
        intent: Intent,
        node: &str,
        is_clean: bool,
        next_id: &mut u32,
        cx: &mut Context<'_>,
    ) {
        let new_id = || unique_lease_id("", &self.takeover, node, cx.view.unix_time());
        if let Some(request) = self.lease.poll(cx.now, intent, next_id, new_id) {
            cx.effects.push(self.query(request, node, is_clean));
        }
    }

    /// Sends the etcd health probe if it is due.
    pub(super) fn advance_probe(&mut self, node: &str, next_id: &mut u32, cx: &mut Context<'_>) {
        // The probe revokes its lease, so the ID must differ from that of a real lease requested at the same instant.
        let new_id = || unique_lease_id("probe", &self.takeover, node, cx.view.unix_time());
        if let Some(request) = self.probe.poll(cx.now, &self.lease, next_id, new_id) {
            cx.effects.push(self.query(request, node, true));
        }
    }

    /// Passes an etcd response to the etcd health probe. Returns whether it answers the probe's pending request.
    pub(super) fn handle_probe_response(&mut self, now: Instant, response: &QueryReply) -> bool {
        self.probe.handle_reply(now, &self.takeover, response)
    }

    /// Builds the full request for the etcd client process: `query` with the endpoints, names and timeouts.
    ///
    /// Unless `is_clean`, a service may still run here, so revoking the lease leaves this node's fencing record in
    /// etcd.
    pub(super) fn query(&self, (id, query): (QueryId, Query), node: &str, is_clean: bool) -> TakeoverEffect {
        let keeps_record = !is_clean && matches!(query, Query::Release(_));
        let fencing_name = if keeps_record { None } else { self.fencing_name.clone() };
        let timeouts = match query {
            Query::Acquire(_) | Query::Renew(_) => self.lease.timeouts(),
            _ => self.timeouts(),
        };

        TakeoverEffect::Query(EtcdQuery {
            takeover: self.takeover.clone(),
            etcd: self.store.clone(),
            node: node.to_owned(),
            id,
            query,
            fencing_name,
            timeouts,
        })
    }

    /// Returns the timeouts for etcd queries other than acquiring or renewing the lease.
    pub(super) fn timeouts(&self) -> Timeouts {
        Timeouts::for_ttl(self.store.ttl)
    }

    /// Whether this node holds the etcd lease, and a peer can take over only if etcd grants it a new lease.
    pub(super) fn peer_needs_grant(&self) -> bool {
        self.lease.is_granted() && self.store.on_loss != StoreLoss::Vrrp
    }

    /// Whether no peer could take over, because etcd is unreachable and `on_store_loss keep` is set.
    pub(super) fn pins_vips(&self) -> bool {
        self.store.on_loss == StoreLoss::Keep
            && (self.lease.is_held_without_etcd() || self.lease.is_failing())
    }

    /// Returns why etcd does not, or would not, grant the lease, and since when.
    pub(super) fn etcd_error(&self) -> Option<&(Instant, String)> {
        self.lease.outage().or(self.probe.error())
    }
}

/// Returns a new lease ID, which etcd requires to be positive. It is unique because no two nodes have the same address
/// and no node requests two leases in one nanosecond.
pub(super) fn unique_lease_id(prefix: &str, takeover: &str, node: &str, unix_time: Duration) -> LeaseId {
    let time = unix_time.as_nanos().to_ne_bytes();
    let hash = stable_hash([prefix.as_bytes(), takeover.as_bytes(), node.as_bytes(), &time].concat());
    LeaseId((hash >> 1).max(1))
}
