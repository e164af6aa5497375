//! Classifies the nodes that do not hold the VIPs of a virtual router, for the status.

use std::collections::HashMap;

use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::router::{Member, VirtualRouter};
use super::topology::Topology;

/// An instance that does not hold the VIPs.
pub(super) struct ClassifiedBackup<'a> {
    pub(super) member: Member<'a>,
    /// Whether it would take over if the master failed.
    pub(super) is_standby: bool,
    /// Why it is no standby, or else why a switchover to it would be refused.
    pub(super) obstacle: Option<Obstacle<'a>>,
}

impl ClassifiedBackup<'_> {
    pub(super) fn is_healthy(&self) -> bool {
        self.is_standby
            && self.obstacle.is_none()
            && self.member.report.unexpected_failures().next().is_none()
    }

    pub(super) fn has_other_role(&self) -> bool {
        self.obstacle.as_ref().is_some_and(Obstacle::is_role)
    }
}

#[derive(PartialEq, Eq, Hash)]
struct GroupMove<'a> {
    group: &'a str,
    from: usize,
    to: usize,
}

/// Classifies backups. It examines each sync group once, instead of once for each member.
pub(super) struct BackupClassifier<'a> {
    topology: &'a Topology<'a>,
    group_obstacles: HashMap<GroupMove<'a>, Option<Obstacle<'a>>>,
}

impl<'a> BackupClassifier<'a> {
    pub(super) fn new(topology: &'a Topology<'a>) -> Self {
        Self { topology, group_obstacles: HashMap::new() }
    }

    /// Returns the instances in the election of `router`, except `master`.
    pub(super) fn backups(
        &mut self,
        router: &'a VirtualRouter<'a>,
        master: Option<Member<'_>>,
    ) -> Vec<ClassifiedBackup<'a>> {
        let from = master.map(|master| master.node);
        let mut backups = Vec::new();
        for member in router.candidates().filter(|member| Some(member.node) != from) {
            let found = obstacles(self.topology, &[router], from, member.node);
            let mut obstacle = Purpose::Standby.blocker(&found);
            let shares_a_vip = router.member(member.node).is_some();
            let is_standby = shares_a_vip && obstacle.is_none();
            if obstacle.is_none() {
                obstacle =
                    Purpose::Switchover.blocker(&found).or_else(|| self.group_obstacle(master?, member.node));
            }
            backups.push(ClassifiedBackup { member, is_standby, obstacle });
        }
        backups
    }

    fn group_obstacle(&mut self, master: Member<'_>, to: usize) -> Option<Obstacle<'a>> {
        let topology = self.topology;
        let group = topology.sync_group(master)?;
        let key = GroupMove { group: &group.name, from: master.node, to };
        let obstacle = self.group_obstacles.entry(key).or_insert_with(|| {
            let routers = topology.routers_of(master.node, group);
            Purpose::Switchover.blocker(&obstacles(topology, &routers, Some(master.node), to))
        });
        obstacle.clone()
    }
}
