//! The parts of a node's configuration that edits change.

use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::config::VrrpTakeover;
use vrrpd_simulate::lan::Random;

use crate::vrrp::harness::conf::{pick, secs};
use crate::vrrp::harness::models::instance;

/// The name of the second instance, which no edit renames.
pub(super) const SECOND: &str = "VJ";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Protection {
    #[default]
    None,
    Lease,
    Fence,
}

/// The instances of a node. The services belong to the first one, or to its sync group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Members {
    #[default]
    Single,
    Ungrouped,
    Grouped,
}

/// A variant of the list of services. Nodes may have different ones for any length of time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Revision {
    #[default]
    Original,
    Timeouts,
    /// The service with this name has other `params`.
    Params(&'static str),
    /// The service with this name is removed, unless it is the only service.
    Without(&'static str),
    /// The services and the VIP start in the opposite order.
    Reversed,
}

/// An edit of the configuration. Repeating one that has no value undoes it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Edit {
    RenameInstance,
    RenameGroup,
    Regroup(Members),
    Interface,
    Vmac,
    Vrid,
    Unicast,
    Protect(Protection),
    Services(Revision),
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Settings {
    is_instance_renamed: bool,
    is_group_renamed: bool,
    members: Members,
    /// The number of the interface and of its network segment.
    segment: usize,
    has_vmac: bool,
    has_other_vrid: bool,
    is_unicast: bool,
    protection: Protection,
    revision: Revision,
}

impl Edit {
    pub(super) fn random(random: &mut Random, services: &[&'static str]) -> Self {
        use Revision::{Original, Params, Reversed, Timeouts, Without};
        let service = pick(random, services);
        match random.below(8) {
            0 => pick(random, &[Self::RenameInstance, Self::RenameGroup]),
            1 => Self::Regroup(pick(random, &[Members::Single, Members::Ungrouped, Members::Grouped])),
            2 | 3 => pick(random, &[Self::Interface, Self::Vmac, Self::Vrid, Self::Unicast]),
            4 => Self::Protect(pick(
                random,
                &[Protection::None, Protection::Lease, Protection::Fence, Protection::Fence],
            )),
            _ => Self::Services(pick(
                random,
                &[Original, Timeouts, Params(service), Without(service), Reversed],
            )),
        }
    }
}

impl Settings {
    pub(super) fn new(members: Members, protection: Protection) -> Self {
        Self { members, protection, ..Self::default() }
    }

    pub(super) fn edited(mut self, edit: Edit) -> Self {
        match edit {
            Edit::RenameInstance => self.is_instance_renamed ^= true,
            Edit::RenameGroup => self.is_group_renamed ^= true,
            Edit::Regroup(members) => self.members = members,
            Edit::Interface => self.segment ^= 1,
            Edit::Vmac => self.has_vmac ^= true,
            Edit::Vrid => self.has_other_vrid ^= true,
            Edit::Unicast => self.is_unicast ^= true,
            Edit::Protect(protection) => self.protection = protection,
            Edit::Services(revision) => self.revision = revision,
        }
        self
    }

    pub(super) fn protection(self) -> Protection {
        self.protection
    }

    pub(super) fn revision(self) -> Revision {
        self.revision
    }

    /// Returns the name of the `vrrp_takeover` block.
    pub(super) fn takeover(self) -> &'static str {
        match self.members {
            Members::Grouped if self.is_group_renamed => "site",
            Members::Grouped => "group",
            Members::Single | Members::Ungrouped => self.first(),
        }
    }

    fn first(self) -> &'static str {
        if self.is_instance_renamed { "web" } else { "VI" }
    }

    /// Returns the `vrrp_instance` and `vrrp_sync_group` blocks. All instances get `lines`, and the first one `tracking`.
    pub(super) fn instances(
        self,
        priority: u8,
        peers: impl Iterator<Item = usize>,
        mut lines: String,
        tracking: &str,
    ) -> String {
        let interface = format!("eth{}", self.segment);
        if self.has_vmac {
            lines += "use_vmac\nvmac_xmit_base\n";
        }
        if self.is_unicast {
            let peers: Vec<_> = peers.map(|peer| own_address(peer, self.segment).to_string()).collect();
            lines += &format!("unicast_peer {{\n{}\n}}\n", peers.join("\n"));
        }
        let mut text = instance(self.first(), 51, &interface, priority, &format!("{lines}{tracking}"));
        if self.has_other_vrid {
            text = text.replace("virtual_router_id 51", "virtual_router_id 61");
        }
        if self.members != Members::Single {
            text += &instance(SECOND, 52, &interface, priority, &lines);
        }
        if self.members == Members::Grouped {
            let (group, first) = (self.takeover(), self.first());
            text += &format!(
                "vrrp_sync_group {group} {{\ngroup {{\n{first}\n{SECOND}\n}}\nsync_group_tracking_weight\n}}\n"
            );
        }
        text
    }
}

impl Revision {
    pub(super) fn apply(self, takeover: &mut VrrpTakeover) {
        // A node without any service cannot know that its peers have some to wait for.
        let is_only = takeover.services().count() == 1;
        let VrrpTakeover { above, below, .. } = takeover;
        let services = above.iter_mut().chain(below.iter_mut()).map(Arc::make_mut);
        match self {
            Self::Timeouts => {
                for service in services {
                    service.interval = secs(2);
                    service.start_timeout += secs(1);
                }
            }
            Self::Params(name) => {
                for service in services.filter(|service| service.name == name) {
                    service.params.push(("option".to_owned(), "new".to_owned()));
                }
            }
            Self::Without(name) if !is_only => {
                above.retain(|service| service.name != name);
                below.retain(|service| service.name != name);
            }
            Self::Reversed => {
                std::mem::swap(above, below);
                above.reverse();
                below.reverse();
            }
            Self::Original | Self::Without(_) => {}
        }
    }
}

pub(super) fn own_address(node: usize, segment: usize) -> IpAddr {
    format!("169.254.{segment}.{}", node + 1).parse().unwrap()
}
