//! The configurations that both vrrpd and keepalived run.

use std::fmt;

/// The event that a test case triggers after the daemon's second advert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Then {
    Nothing,
    /// An advert with this priority arrives from 10.0.0.2.
    Advert(u8),
    /// The test runs the `ip` command with these arguments.
    Ip(&'static str),
    Reload(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) configuration: String,
    pub(super) then: Then,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\nthen {:?}", self.configuration, self.then)
    }
}

const V6: &str = "virtual_ipaddress {\nfe80::100\n2001:db8::100/64\n}";
const PEERS: &str = "unicast_src_ip 10.0.0.1\nunicast_peer {\n10.0.0.254\n}";

/// Test cases for comparison with keepalived, each given as lines of a `vrrp_instance`. The defaults are priority 255,
/// VRID 51 on `eth0`, and the VIP 10.0.0.100/24.
const INSTANCES: &[&str] = &[
    "",
    "priority 254",
    "state BACKUP",
    "state MASTER\npriority 254",
    "advert_int 2",
    "version 3",
    "version 3\nadvert_int 0.5",
    "version 3\nv3_checksum_as_v2",
    "version 2\n@V6",
    "@V6",
    "virtual_ipaddress {\n2001:db8::100\n}",
    "@V6\nvirtual_ipaddress_excluded {\n10.0.0.100/24\n}",
    "virtual_ipaddress_excluded {\n2001:db8::100/64\n10.0.0.101\n}",
    "virtual_ipaddress {\n10.0.0.100/24\n10.0.0.101/24\n10.0.0.102\n10.1.0.100/24 dev eth1\n192.168.7.1/24\n}",
    "virtual_ipaddress {\n}",
    "down_timer_adverts 1",
    "down_timer_adverts 2",
    "authentication {\nauth_type PASS\nauth_pass 1111\n}",
    "authentication {\nauth_type PASS\nauth_pass longerthaneight\n}",
    "authentication {\nauth_type AH\nauth_pass k8s\n}",
    "version 3\nauthentication {\nauth_type PASS\nauth_pass 1111\n}",
    "mcast_src_ip 10.0.0.1/24",
    "mcast_src_ip 10.0.0.77",
    "mcast_dst_ip 224.0.0.77",
    "@PEERS",
    "version 3\n@PEERS",
    "version 3\nold_unicast_checksum\n@PEERS",
    "unicast_peer {\n10.0.0.254/24\n}",
    "unicast_ttl 5\n@PEERS",
    "authentication {\nauth_type AH\nauth_pass k8s\n}\n@PEERS",
    "unicast_peer {\n2001:db8::fe\n}\n@V6",
    // VMACs.
    "use_vmac\nvirtual_ipaddress {\n10.0.0.100/24\n10.9.9.9\n}",
    "use_vmac\nvmac_xmit_base",
    "use_vmac\n@V6",
    "use_vmac\nvmac_xmit_base\n@V6",
    "use_vmac\nvirtual_ipaddress_excluded {\n2001:db8::100/64\n}",
    "use_vmac lan 02:00:00:aa:bb group 7\nvirtual_ipaddress {\n10.0.0.100/24\n10.0.0.101/24 dev eth0\n}",
    "virtual_ipaddress {\n10.0.0.100/24 use_vmac\n10.0.0.101/24\n10.1.0.100/24 dev eth1 use_vmac\n}",
    "use_vmac\nuse_vmac_addr\nvirtual_ipaddress {\n10.0.0.100/24\n10.1.0.100/24 dev eth1\n}",
    "use_vmac\nvmac_xmit_base\n@PEERS",
    "use_vmac\nauthentication {\nauth_type AH\nauth_pass k8s\n}",
    // Address options.
    "virtual_ipaddress {\n10.0.0.100/24 dev eth0 label eth0:vip\n10.0.0.101/24 brd 10.0.0.255 scope global\n\
     10.0.0.102/32 scope link\n10.0.0.103/24 brd +\n10.0.0.104/24 brd -\n10.0.0.105/32 peer 10.0.0.200\n\
     10.0.0.106/24 preferred_lft 100\n10.0.0.107/24 noprefixroute\n10.0.0.108/24 no_track\n10.0.0.109 dev lo scope host\n}",
    "virtual_ipaddress {\nfe80::100/64\n2001:db8::100/64 home\n2001:db8::101/64 -nodad\n2001:db8::103/128\n\
     2001:db8::104/64 mngtmpaddr\n2001:db8::105/64 noprefixroute\n2001:db8::107/64 dev eth1 scope link\n}",
    "promote_secondaries\nvirtual_ipaddress {\n10.0.0.100/24\n192.168.7.1/24\n192.168.7.2/24\n}",
    // Announcements.
    "garp_master_delay 0",
    "garp_master_delay 1\ngarp_master_repeat 2\ngarp_master_refresh 2\ngarp_master_refresh_repeat 3",
    "garp_interval 0.2\ngna_interval 0.2",
    "garp_extra_if all 1\nvirtual_ipaddress {\n10.0.0.100/24\n10.1.0.100/24 dev eth1\n}",
    // Routes, rules, accept mode and tracking.
    "virtual_routes {\n192.168.100.0/24 via 10.0.0.254 dev eth0\n192.168.101.0/24 dev eth0 scope link src 10.0.0.100\n\
     192.168.102.0/24 via 10.0.0.254 dev eth0 metric 7 table 100\nblackhole 192.168.103.0/24\n\
     192.168.105.0/24 via 10.0.0.254 dev eth0 mtu 1400 advmss 1300 onlink\n}",
    "virtual_rules {\nfrom 10.0.0.100 table 100\nto 192.168.0.0/16 table 101 priority 500\niif eth0 lookup 102\n\
     fwmark 5 table 103\n}",
    "no_accept\npriority 254",
    "accept",
    "dont_track_primary",
    "linkbeat_use_polling",
    "track_interface {\neth1\nlo weight 5\n}",
    "priority 100\nstate BACKUP\nnopreempt",
    "strict_mode\npriority 254",
    "lower_prio_no_advert\nhigher_prio_send_advert",
];

/// Test cases that each add these `global_defs` lines to a configuration with one VRRP instance.
const GLOBALS: &[&str] = &[
    "vrrp_version 3",
    "vrrp_strict",
    "vrrp_strict\nvrrp_version 3",
    "vrrp_mcast_group4 224.0.0.19",
    "vrrp_garp_master_delay 2\nvrrp_garp_master_repeat 1\nvrrp_garp_master_refresh 2",
    "vrrp_garp_interval 0.1\nvrrp_gna_interval 0.1",
    "vrrp_min_garp",
    "vrrp_min_garp true",
    "vrrp_startup_delay 2",
    "vrrp_skip_check_adv_addr\nvrrp_check_unicast_src",
    "vrrp_priority -5\nvrrp_no_swap\nvrrp_rt_priority 10",
    "router_id LVS_DEVEL\nnotification_email {\nroot@localhost\n}\nsmtp_server 127.0.0.1",
    "dynamic_interfaces",
];

/// Test cases that each add these top-level blocks to a configuration with one VRRP instance.
const BESIDE: &[&str] = &[
    "static_ipaddress {\n10.0.0.150/24 dev eth0\n2001:db8::150/64 dev eth0\n}\n\
     static_routes {\n192.168.200.0/24 via 10.0.0.254 dev eth0\n}\nstatic_rules {\nfrom 10.0.0.150 table 200\n}",
    "vrrp_instance W {\ninterface eth1\nvirtual_router_id 51\npriority 255\nvirtual_ipaddress {\n10.1.0.100/24\n}\n}",
    "vrrp_instance W {\ninterface eth0\nvirtual_router_id 52\npriority 255\nvirtual_ipaddress {\n10.0.0.101/24\n}\n}",
    "vrrp_instance W {\ninterface eth0\nvirtual_router_id 52\npriority 254\nvirtual_ipaddress {\n192.168.7.1/24\n}\n}\n\
     vrrp_instance X {\ninterface eth0\nvirtual_router_id 53\npriority 254\nvirtual_ipaddress {\n192.168.7.2/24\n}\n}",
    "vrrp_sync_group G {\ngroup {\nV\nW\n}\n}\n\
     vrrp_instance W {\ninterface eth1\nvirtual_router_id 52\npriority 255\nvirtual_ipaddress {\n10.1.0.100/24\n}\n}",
];

/// Test cases for comparison with keepalived: lines of a `vrrp_instance`, and an event to trigger while it runs.
const EVENTS: &[(&str, Then)] = &[
    ("priority 100", Then::Advert(50)),
    ("priority 100\ngarp_master_delay 0", Then::Advert(100)),
    ("priority 100\ngarp_master_delay 0", Then::Advert(150)),
    ("priority 100", Then::Advert(0)),
    ("priority 100\nlower_prio_no_advert", Then::Advert(50)),
    ("priority 100\ngarp_master_delay 0\nhigher_prio_send_advert", Then::Advert(150)),
    ("priority 100\ngarp_lower_prio_delay 1\ngarp_lower_prio_repeat 2", Then::Advert(50)),
    ("priority 100\nstrict_mode", Then::Advert(50)),
    ("track_interface {\neth1\n}", Then::Ip("link set eth1 down")),
    ("priority 100\ntrack_interface {\neth1 weight -20\n}", Then::Ip("link set eth1 down")),
    // Without the delayed announcements, which only keepalived sends for a deleted address
    // (docs/reference/differences.md).
    (
        "garp_master_delay 0\nvirtual_ipaddress {\n10.0.0.100/24 no_track\n}",
        Then::Ip("address del 10.0.0.100/24 dev eth0"),
    ),
    ("", Then::Ip("address add 10.0.0.150/24 dev eth0")),
];

/// Test cases for comparison with keepalived: the lines of a `vrrp_instance` before and after a reload.
const RELOADS: &[(&str, &str)] = &[
    ("", "virtual_ipaddress {\n10.0.0.100/24\n10.0.0.101/24\n}"),
    ("garp_master_delay 1\nvirtual_ipaddress {\n10.0.0.100/24\n192.168.7.1/24\n}", "garp_master_delay 1"),
    ("garp_master_delay 1\npriority 100", "garp_master_delay 1\npriority 120"),
    (
        "garp_master_delay 1",
        "garp_master_delay 1\nvirtual_routes {\n192.168.100.0/24 via 10.0.0.254 dev eth0\n}",
    ),
];

pub(super) fn all() -> Vec<Case> {
    let still = |configuration| Case { configuration, then: Then::Nothing };
    let mut cases: Vec<Case> = INSTANCES.iter().map(|lines| still(instance(lines))).collect();
    cases.extend(GLOBALS.iter().map(|lines| still(format!("global_defs {{\n{lines}\n}}\n{}", instance("")))));
    cases.extend(BESIDE.iter().map(|blocks| still(format!("{blocks}\n{}", instance("")))));
    let events =
        EVENTS.iter().map(|(lines, then)| Case { configuration: instance(lines), then: then.clone() });
    cases.extend(events);
    let reload = |(before, after): &(&str, &str)| Case {
        configuration: instance(before),
        then: Then::Reload(instance(after)),
    };
    cases.extend(RELOADS.iter().map(reload));
    cases
}

fn instance(lines: &str) -> String {
    let mut lines = lines.replace("@V6", V6).replace("@PEERS", PEERS);
    for (keyword, default) in
        [("priority ", "priority 255"), ("virtual_ipaddress {", "virtual_ipaddress {\n10.0.0.100/24\n}")]
    {
        if !lines.lines().any(|line| line.starts_with(keyword)) {
            lines = format!("{lines}\n{default}");
        }
    }
    format!("vrrp_instance V {{\ninterface eth0\nvirtual_router_id 51\n{lines}\n}}\n")
}
