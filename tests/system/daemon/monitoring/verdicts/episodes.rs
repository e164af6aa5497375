//! What happens to a cluster. An episode begins and ends with a healthy cluster, and each step leads to one situation.

use Action::*;
use Target::*;

use super::layout::Layout;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Boot,
    ShutDown,
    CutPower,
    Reload,
    Upgrade,
    Restart,
    EnterMaintenance,
    LeaveMaintenance,
    StopService,
    StartService,
    Unplug,
    Plug,
    /// The node's firewall drops incoming adverts.
    BlockAdverts,
    AllowAdverts,
    /// The node's firewall drops the service's port, except on the loopback interface.
    DropPort,
    AcceptPort,
    /// The service is restarted to listen only on the node's own addresses.
    BindToOwnAddresses,
    BindToAllAddresses,
    /// The switch stops forwarding for the node, which keeps its carrier.
    Isolate,
    Rejoin,
}

/// The nodes of a step, by their role for the first VIP when the episode begins.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    All,
    AllVrrpd,
    Master,
    Backup,
    /// A node that runs vrrpd: the master if possible.
    Active,
    /// A node that runs vrrpd: a backup if possible.
    Passive,
    AllButActive,
    AllButPassive,
}

impl Target {
    pub(super) fn nodes(self, layout: &Layout, master: usize) -> Vec<usize> {
        let active = layout.vrrpd_nodes().max_by_key(|node| *node == master).unwrap();
        let passive = layout.vrrpd_nodes().min_by_key(|node| *node == master).unwrap();
        let all_but = |excluded| layout.nodes().filter(move |node| *node != excluded);
        match self {
            All => layout.nodes().collect(),
            AllVrrpd => layout.vrrpd_nodes().collect(),
            Master => vec![master],
            Backup => all_but(master).take(1).collect(),
            Active => vec![active],
            Passive => vec![passive],
            AllButActive => all_but(active).collect(),
            AllButPassive => all_but(passive).collect(),
        }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Episode {
    pub(super) name: &'static str,
    /// Whether this is planned work, during which no report may be critical while the client is served.
    pub(super) is_routine: bool,
    pub(super) steps: &'static [(Action, Target)],
}

pub(super) const START: Episode = routine("start", &[(Boot, All)]);

/// The longest come first, so that dealing them out gives each cluster a similar share.
pub(super) const EPISODES: &[Episode] = &[
    routine(
        "master reboot",
        &[
            (EnterMaintenance, Active),
            (StopService, Active),
            (ShutDown, Active),
            (Boot, Active),
            (LeaveMaintenance, Active),
        ],
    ),
    routine(
        "backup reboot",
        &[(EnterMaintenance, Passive), (ShutDown, Passive), (Boot, Passive), (LeaveMaintenance, Passive)],
    ),
    fault(
        "power failure in maintenance",
        &[
            (EnterMaintenance, Passive),
            (CutPower, AllButPassive),
            (LeaveMaintenance, Passive),
            (Boot, AllButPassive),
        ],
    ),
    fault(
        "service failure in maintenance",
        &[
            (EnterMaintenance, Active),
            (StopService, AllButActive),
            (StartService, AllButActive),
            (LeaveMaintenance, Active),
        ],
    ),
    routine("update", &[(Reload, AllVrrpd), (Upgrade, AllVrrpd), (Restart, Active)]),
    fault("all services", &[(StopService, All), (StartService, All)]),
    fault("firewall", &[(BlockAdverts, Backup), (AllowAdverts, Backup)]),
    fault("master port", &[(DropPort, Master), (AcceptPort, Master)]),
    fault("master listener", &[(BindToOwnAddresses, Master), (BindToAllAddresses, Master)]),
    fault("all power", &[(CutPower, All), (Boot, All)]),
    fault("master service", &[(StopService, Master), (StartService, Master)]),
    fault("master link", &[(Unplug, Master), (Plug, Master)]),
    fault("master power", &[(CutPower, Master), (Boot, Master)]),
    fault("backup service", &[(StopService, Backup), (StartService, Backup)]),
    fault("backup power", &[(CutPower, Backup), (Boot, Backup)]),
    fault("partition", &[(Isolate, Backup), (Rejoin, Backup)]),
    fault("all links", &[(Unplug, All), (Plug, All)]),
];

const fn routine(name: &'static str, steps: &'static [(Action, Target)]) -> Episode {
    Episode { name, is_routine: true, steps }
}

const fn fault(name: &'static str, steps: &'static [(Action, Target)]) -> Episode {
    Episode { name, is_routine: false, steps }
}
