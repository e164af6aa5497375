//! Builds the replies to `vrrpd status` and `vrrpd why` from the cached state.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chrono::Utc;
use vrrpd_model::cluster::NodeSettings;
use vrrpd_model::text::nearest;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::health::{self, Severity, name_advert_protocol};
use vrrpd_proto::vrrp::State;

use super::cache::StateCache;
use super::description::InstanceDescription;
use super::flapping::Flapping;
use super::history::MAX_CHANGES;
use super::monitors;
use super::node_report::node_report;
use super::outages;
use super::own_instances::own_instances;
use super::role_failures::RoleFailures;
use super::server_failures::{server_failure, server_vips};
use crate::api::{
    Change, ClusterStatus, ErrorBody, ErrorCode, Explanation, Health, Instance, InstanceExplanation, Node,
    NodeExplanation, PastOutage, Problem, Reload, SCHEMA, Selector, ServerExplanation, Unavailable,
    Verification, VipStatus, VirtualServer,
};
use crate::nodes::{GroupObservation, InstanceReport, NodeReport, NodeView, escape, local_verdicts, observe};
use crate::privacy::{Audience, Client};

/// Limit on the outages in a reply.
const MAX_OUTAGES: usize = 20;

impl StateCache {
    /// Returns what `client` may see under the current configuration.
    pub(crate) fn audience(&self, client: &Client) -> Audience {
        self.description().output_policy.audience(client)
    }

    /// Returns the status of the whole node, or of what `name` selects: an instance, a sync group, a virtual
    /// server or a VIP.
    ///
    /// # Errors
    /// Nothing matches `name`.
    pub fn node(&self, name: Option<&str>) -> Result<Node, ErrorBody> {
        let selector = name.map(Selector::new);
        let is_selected = |instance: &InstanceDescription| {
            selector.as_ref().is_none_or(|selector| instance.matches(selector))
        };
        let described: Vec<_> = self.description().instances.iter().filter(|one| is_selected(one)).collect();
        let reported: Vec<_> = self.instances().filter(|(one, _)| is_selected(one)).collect();

        let vips = self.vips_of(&reported);
        let mut instances = Vec::new();
        for ((instance, _), vip) in reported.iter().zip(&vips) {
            instances.extend(self.instance(instance, vip));
        }
        let virtual_servers = self.virtual_servers.to_api(selector.as_ref(), self.clock());

        let (health, monitors) = match name {
            None => (self.health(&vips), monitors::all(self)),
            Some(name) if instances.is_empty() && virtual_servers.is_empty() => {
                return Err(self.unknown_name(name));
            }
            Some(_) => {
                let names = names_of(&instances, &virtual_servers);
                (self.health_of(&names, &vips), monitors::tracked_by(self, &described, &virtual_servers))
            }
        };

        Ok(Node {
            schema: SCHEMA,
            node: self.description().node.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            vips,
            health,
            error: None,
            config_edited: self.daemon().is_config_edited,
            reload: self.daemon().reload.map(|(at, applied)| Reload { at: self.clock().at(at), applied }),
            instances,
            monitors,
            connections_reset: self.global().connections_reset,
            virtual_servers,
            virtual_servers_error: if name.is_none() { self.virtual_servers.error() } else { None },
        })
    }

    /// Adds the recent state changes to `node`, which is [`Self::node`] for `name`. Without a name, this explains the only
    /// instance, or else the whole node.
    pub fn explain(&self, name: Option<&str>, mut node: Node) -> Explanation {
        // An instance may have the same name as a sync group.
        let position = node.instances.iter().position(|one| Some(&*one.name) == name);
        if let Some(position) = position.or((node.instances.len() == 1).then_some(0)) {
            let instance = node.instances.swap_remove(position);
            let changes = self.changes_of(&instance.name).rev().cloned();
            let changes = changes.chain(self.earlier_changes_of(&instance.name)).take(MAX_CHANGES).collect();
            let changes = self.with_causes_of_others(changes);
            return Explanation::Instance(Box::new(InstanceExplanation {
                schema: SCHEMA,
                vips: node.vips.into_iter().filter(|vip| vip.name == instance.name).collect(),
                health: node.health,
                outages: self.recent_outages(std::slice::from_ref(&instance), MAX_OUTAGES),
                changes,
                bfd_problems: self.bfd_problems(&node.monitors.bfd_sessions),
                monitors: node.monitors,
                instance,
            }));
        }
        // The IPv4 and IPv6 services of a fwmark share one name.
        if let [first, others @ ..] = &node.virtual_servers[..]
            && name.is_some()
            && node.instances.is_empty()
            && others.iter().all(|other| other.name == first.name)
        {
            return Explanation::Server(ServerExplanation {
                schema: SCHEMA,
                changes: self.recent_changes(&node, usize::MAX),
                virtual_server: first.clone(),
                bfd_problems: self.bfd_problems(&node.monitors.bfd_sessions),
                health: node.health,
            });
        }
        Explanation::Node(NodeExplanation {
            outages: self.recent_outages(&node.instances, MAX_OUTAGES),
            changes: self.recent_changes(&node, MAX_CHANGES),
            node,
        })
    }

    /// Returns the latest outages of `instances`, newest first.
    pub(crate) fn recent_outages(&self, instances: &[Instance], limit: usize) -> Vec<PastOutage> {
        let names: HashSet<&str> = instances.iter().map(|instance| instance.name.as_str()).collect();
        let mut found = Vec::new();
        for instance in self.description().instances.iter().filter(|one| names.contains(one.name.as_str())) {
            let records = self.outages.of(instance.identity);
            found.extend(outages::combine(&instance.name, records, &self.description().node));
        }
        found.sort_by_key(|outage| Reverse(outage.since));
        found.truncate(limit);
        found
    }

    /// Adds to each takeover why the previous master has left, if its report has shown that.
    fn with_causes_of_others(&self, mut changes: Vec<Change>) -> Vec<Change> {
        for instance in &self.description().instances {
            outages::explain_takeovers(&instance.name, self.outages.of(instance.identity), &mut changes);
        }
        changes
    }

    /// Returns the reply of `/v1/node`.
    pub(crate) fn report_with_outages(&self) -> NodeReport {
        let outages = outages::shared_records(&self.outages, &self.description().instances);
        NodeReport { outages, ..self.node_report() }
    }

    /// Returns the current state of this node, as it is compared with the reports of the others.
    pub(crate) fn node_report(&self) -> NodeReport {
        node_report(self, self.instances(), self.description().settings.clone())
    }

    /// Returns the instances of [`Self::node_report`], without copying the settings.
    pub(crate) fn instance_reports(&self) -> Vec<InstanceReport> {
        node_report(self, self.instances(), NodeSettings::default()).instances
    }

    /// Returns the names of the instances that are in FAULT only because of checks with `selects_role`.
    pub(crate) fn role_faults(&self) -> HashSet<&str> {
        let roles = RoleFailures::new(self);
        let mut names = HashSet::new();
        if !roles.has_role_checks() {
            return names;
        }

        for (described, status) in self.instances() {
            if !status.faults.is_empty() && roles.remaining_faults(described, status).is_empty() {
                names.insert(described.name.as_str());
            }
        }
        names
    }

    /// Returns one view for each node of the cluster, including this one, or none without `nodes`.
    pub fn node_views(&self) -> Vec<NodeView> {
        if self.nodes.is_enabled() { self.nodes.views(self.node_report()) } else { Vec::new() }
    }

    /// Like [`Self::node_views`], but without `nodes` it returns the view of this node.
    pub(crate) fn known_nodes(&self) -> Vec<NodeView> {
        if self.nodes.is_enabled() {
            self.node_views()
        } else {
            vec![self.nodes.own_view(self.node_report())]
        }
    }

    /// Observes the sync groups and instances that `names` select, or all if there is no name.
    pub fn observe_groups(&self, names: &[String]) -> Vec<GroupObservation> {
        observe(&self.known_nodes(), &own_instances(self), names)
    }

    /// Returns the reply of `/v1/nodes`, or `None` without `nodes`.
    pub(crate) fn cluster(&self) -> Option<Arc<ClusterStatus>> {
        self.overview.get(&self.node_views())
    }

    /// Returns the verdict on each of [`Self::instances`].
    pub(crate) fn vips(&self) -> Vec<VipStatus> {
        self.vips_of(&Vec::from_iter(self.instances()))
    }

    /// Returns one verdict for each of the `reported` instances, in the same order.
    fn vips_of(&self, reported: &[(&InstanceDescription, &InstanceStatus)]) -> Vec<VipStatus> {
        let instances = || reported.iter().copied();
        let of_cluster = self.cluster().and_then(|cluster| {
            let by_name: HashMap<_, _> = cluster.vips.iter().map(|vip| (&vip.name, vip)).collect();
            instances().map(|(one, _)| by_name.get(&escape(&one.name)).copied().cloned()).collect()
        });
        let mut vips = of_cluster.unwrap_or_else(|| {
            local_verdicts(&self.nodes.own_view(node_report(self, instances(), NodeSettings::default())))
        });
        for (vip, (instance, status)) in vips.iter_mut().zip(instances()) {
            if vip.verification == Verification::Verified {
                self.resolved_outages.record_success(instance, status);
            }
            // Names in reports are escaped and truncated.
            vip.name.clone_from(&instance.name);
            if let Some(remedy) = &mut vip.remedy {
                name_advert_protocol(remedy, instance.uses_ah);
            }
        }
        vips
    }

    /// Returns the node's verdict and all its problems.
    pub(crate) fn health(&self, vips: &[VipStatus]) -> Health {
        self.graded(self.problems().iter(), vips)
    }

    /// Returns the problems that affect one of `names` or the whole node.
    fn health_of(&self, names: &HashSet<&str>, vips: &[VipStatus]) -> Health {
        let problems = self.problems().iter();
        let problems = problems.filter(|one| {
            one.affects().is_empty() || one.affects().iter().any(|name| names.contains(&**name))
        });
        self.graded(problems, vips)
    }

    /// Converts `problems` to their API form, and adds those of `vips`. A virtual server that cannot balance is only a
    /// warning while this node is BACKUP for its VIP, because it gets no traffic.
    fn graded<'a>(&self, problems: impl Iterator<Item = &'a health::Problem>, vips: &[VipStatus]) -> Health {
        let idle_vips = LazyCell::new(|| IdleVips::of(self));
        let mut graded = Vec::new();
        for problem in problems {
            let mut shown = Problem::of(problem, self.clock());
            if server_failure(problem).is_some() && !problem.affects().is_empty() && idle_vips.cover(problem)
            {
                shown.severity = Severity::Warning;
            }
            graded.push(shown);
        }
        graded.extend(self.verdict_problems(vips, &graded));
        graded.extend(Flapping::of(self, Utc::now()).problems(vips));
        self.name_advert_protocols(&mut graded);
        Health::new(graded)
    }

    /// Makes each remedy name the IP protocol of the affected instances, unless they use different ones.
    fn name_advert_protocols(&self, problems: &mut [Problem]) {
        let instances = self.description().instances.iter();
        let with_ah: HashSet<&String> = instances.filter(|one| one.uses_ah).map(|one| &one.name).collect();
        for problem in problems {
            let affected_with_ah = problem.affects.iter().filter(|name| with_ah.contains(name)).count();
            if affected_with_ah == 0 || affected_with_ah == problem.affects.len() {
                name_advert_protocol(&mut problem.remedy, affected_with_ah > 0);
            }
        }
    }

    /// Returns what is known while the VRRP process does not respond.
    pub(crate) fn unavailable(&self) -> Unavailable {
        Unavailable::new(&self.description().node, self.health(&[]))
    }

    /// Returns the latest state changes of the instances and virtual servers in `node`, newest first.
    pub(crate) fn recent_changes(&self, node: &Node, limit: usize) -> Vec<Change> {
        let servers = node.virtual_servers.iter().map(|server| &*server.name).collect();
        let of_servers = self.virtual_servers.changes(&servers, self.clock());
        let of_instances = node.instances.iter().flat_map(|one| self.changes_of(&one.name).rev());
        let mut all: Vec<&Change> = of_instances.chain(&of_servers).collect();
        let mut earlier: Vec<Change> = Vec::new();
        if all.iter().filter(|change| !change.earlier_run).count() < limit {
            earlier.extend(node.instances.iter().flat_map(|one| self.earlier_changes_of(&one.name)));
        }
        all.extend(&earlier);
        // The clock may have been set back since an earlier run.
        all.sort_by_key(|change| (change.earlier_run, Reverse(change.at)));
        self.with_causes_of_others(all.into_iter().take(limit).cloned().collect())
    }

    fn unknown_name(&self, name: &str) -> ErrorBody {
        let instances = self.description().instances.iter();
        let names = instances.flat_map(|one| [Some(one.name.as_str()), one.group.as_deref()]).flatten();
        let suggestion = nearest(name, names.chain(self.virtual_servers.names())).map(ToOwned::to_owned);
        let message = format!("no instance, sync group, virtual server or VIP matches \"{name}\"");
        ErrorBody::new(ErrorCode::UnknownName, message, suggestion)
    }
}

fn names_of<'a>(instances: &'a [Instance], servers: &'a [VirtualServer]) -> HashSet<&'a str> {
    let mut names = HashSet::new();
    names.extend(instances.iter().map(|instance| instance.name.as_str()));
    names.extend(servers.iter().map(|server| server.name.as_str()));
    names
}

/// The VIPs that get no traffic on this node, because it is BACKUP for them or has another role.
struct IdleVips<'a> {
    vips: HashSet<&'a str>,
    is_backup_for_all: bool,
}

impl<'a> IdleVips<'a> {
    fn of(cache: &'a StateCache) -> Self {
        let mut backup = HashSet::new();
        let mut master = HashSet::new();
        let mut is_backup_for_all = true;
        let role_faults = cache.role_faults();
        for (described, status) in cache.instances() {
            let is_backup = status.state == State::Backup || role_faults.contains(described.name.as_str());
            if status.state == State::Master {
                master.extend(described.vips());
            } else if is_backup {
                backup.extend(described.vips());
            }
            is_backup_for_all &= is_backup;
        }
        Self { vips: &backup - &master, is_backup_for_all }
    }

    /// Whether all virtual servers that `problem` affects are on idle VIPs.
    fn cover(&self, problem: &health::Problem) -> bool {
        server_vips(problem).all(|vip| match vip {
            Some(vip) => self.vips.contains(vip.as_str()),
            // The name of a firewall mark or group has no address, so it may be on any of the VIPs.
            None => self.is_backup_for_all && !self.vips.is_empty(),
        })
    }
}
