//! The catalog of lints, with the explanation that is shown for each.

/// The documentation of one lint or problem code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lint {
    /// The name by which the lint is reported, allowed and denied.
    pub code: &'static str,
    /// A short summary of the problem.
    pub title: &'static str,
    /// Explains why the configuration problem matters to the operator.
    pub why: &'static str,
    /// A configuration excerpt that triggers the lint.
    pub example: &'static str,
    /// How to fix the problem.
    pub remedy: &'static str,
}

/// All lints, sorted by code.
pub static ALL: &[Lint] = &[
    Lint {
        code: "address-twice",
        title: "two instances have one address",
        why: "Each of them takes and releases the address without the other: when one leaves, the address of the other is gone.",
        example: "vrrp_instance a { virtual_ipaddress { 10.0.0.100/24 } ... }\nvrrp_instance b { virtual_ipaddress { 10.0.0.100/24 } ... }",
        remedy: "Leave the address in one of them.",
    },
    Lint {
        code: "addresses-differ",
        title: "nodes have other addresses for one virtual router",
        why: "What only one of them has is gone after a failover, and keepalived takes adverts with other addresses for wrong ones: both nodes serve then.",
        example: "a.conf: virtual_ipaddress { 10.0.0.100/24 10.0.0.101/24 }\nb.conf: virtual_ipaddress { 10.0.0.100/24 }",
        remedy: "Write the same list on each node.",
    },
    Lint {
        code: "alone",
        title: "a node shares no virtual router with the others",
        why: "The node has no failover partner. Its file may belong to another cluster.",
        example: "a.conf: virtual_router_id 51\nb.conf: virtual_router_id 52",
        remedy: "Give the instances that belong together one `virtual_router_id` and the same addresses.",
    },
    Lint {
        code: "check-outlives-failover",
        title: "a check is slower than the failover that it guards",
        why: "A node that dies is replaced after three intervals and a bit. A service that dies is only missed after `interval` times `fall`, and the service is unavailable until then.",
        example: "vrrp_script chk { interval 60 fall 3 ... }     # three minutes, beside a takeover of 4 s",
        remedy: "Check more often, or let fewer failures decide.",
    },
    Lint {
        code: "check-timeout",
        title: "a check that hangs is found out late",
        why: "A run that hangs is ended after `timeout`, and only then counts as a failure: with a `timeout` longer than `interval` times `fall` a service that hangs is missed later than one that fails.",
        example: "vrrp_script chk { interval 2 fall 2 timeout 10 ... }",
        remedy: "Set `timeout` below `interval` times `fall`, or leave it out: it is `interval` then.",
    },
    Lint {
        code: "equal-priority",
        title: "two nodes have one priority",
        why: "Who serves is decided by their own addresses, and may be another node after each start.",
        example: "a.conf: priority 100\nb.conf: priority 100",
        remedy: "Give the node that is to serve the higher one, or `nopreempt` to all where it does not matter.",
    },
    Lint {
        code: "groups-differ",
        title: "sync groups are not the same on each node",
        why: "What moves together here stays apart there: an address may be on one node and its route on another.",
        example: "a.conf: vrrp_sync_group g { group { lan wan } }\nb.conf: no group",
        remedy: "Write the same groups on each node.",
    },
    Lint {
        code: "interval-differs",
        title: "nodes advertise at other intervals",
        why: "With VRRPv2 such adverts are dropped, and both nodes serve. With VRRPv3 each takeover takes as long as the master of the moment says.",
        example: "a.conf: advert_int 1\nb.conf: advert_int 2",
        remedy: "Write the same interval on each node.",
    },
    Lint {
        code: "lease-differs",
        title: "nodes of one virtual router do not share a lease",
        why: "A node without the `lease` takes the VIP without consulting etcd, so the lease does not prevent split brain. The same holds if the `vrrp_takeover` blocks have different names, because the name is the lease's key.",
        example: "a.conf: vrrp_takeover web { lease { ... } }\nb.conf: no lease",
        remedy: "Use the same `vrrp_takeover` block, with the same name, on every node.",
    },
    Lint {
        code: "never-master",
        title: "a sync group that no node can serve",
        why: "A node serves all of a group or nothing of it. Where each node has the higher priority for another member, each takes the group from the other, again and again, so the group flaps.",
        example: "a.conf: lan has priority 150, wan 100\nb.conf: lan has priority 100, wan 150      # and both have group { lan wan }",
        remedy: "Let one node have the highest priority for all members of the group, or take the group away.",
    },
    Lint {
        code: "nopreempt-with-weight",
        title: "a weight under nopreempt moves nothing",
        why: "A check with a weight lowers the priority of the master, and waits for a higher-priority node to preempt. With `nopreempt` no node claims from a master that lives, so the address stays where the service is dead.",
        example: "vrrp_instance web { nopreempt track_script { chk weight -60 } ... }",
        remedy: "Leave the weight out: then a failure is a fault, and the node gives the address up.",
    },
    Lint {
        code: "number-shared",
        title: "two clusters have one virtual_router_id",
        why: "On one LAN they hear each other's adverts: the worse of them goes to BACKUP and its addresses are gone, or both fight.",
        example: "a.conf: virtual_router_id 51 virtual_ipaddress { 10.0.0.100 }\nb.conf: virtual_router_id 51 virtual_ipaddress { 10.0.0.200 }",
        remedy: "Take another number for one of them.",
    },
    Lint {
        code: "peers-one-sided",
        title: "a node does not know its peer",
        why: "Adverts reach one of two nodes only: both serve.",
        example: "a.conf: unicast_src_ip 10.0.0.1 unicast_peer { 10.0.0.2 }\nb.conf: unicast_src_ip 10.0.0.2 unicast_peer { 10.0.0.3 }",
        remedy: "The `unicast_src_ip` of each has to be a `unicast_peer` of all others.",
    },
    Lint {
        code: "readable-password",
        title: "a file with a password is world-readable",
        why: "Anyone who knows `auth_pass` can take the address over.",
        example: "-rw-r--r-- 1 root root keepalived.conf      # with auth_pass",
        remedy: "chmod 600 keepalived.conf. The password travels in clear text all the same: `auth_hmac` does not.",
    },
    Lint {
        code: "secret-differs",
        title: "nodes have other passwords or keys",
        why: "They drop each other's adverts, and both serve.",
        example: "a.conf: auth_pass one\nb.conf: auth_pass two",
        remedy: "Write the same authentication on each node.",
    },
    Lint {
        code: "servers-differ",
        title: "virtual servers are not the same on each node",
        why: "Clients find other real servers after a failover, or none.",
        example: "a.conf: virtual_server 10.0.0.100 80 { ... }\nb.conf: none",
        remedy: "Write the same virtual servers on each node; `include` one file.",
    },
    Lint {
        code: "services-with-preemption",
        title: "preemption without a lease runs services on two nodes",
        why: "A higher-priority node that returns preempts the master and starts its services while the master is still stopping them. A file system may then be mounted twice.",
        example: "vrrp_instance web { priority 150 ... }           # without nopreempt\nvrrp_takeover web { services { fs address } }    # without a lease",
        remedy: "Set `state BACKUP` and `nopreempt` on all nodes, or add a `lease`. Allow the lint if the services may safely overlap.",
    },
    Lint {
        code: "short-detection",
        title: "a BFD session is so quick that a busy node loses it",
        why: "A session ends when the other end has heard nothing for `multiplier` times the interval. A loaded machine keeps a process waiting for as long now and then, and the address moves though no path was lost.",
        example: "bfd_instance wan { min_tx 10 multiplier 3 ... }      # 30 ms, without bfd_rt_priority",
        remedy: "Set `bfd_rt_priority 50` in `global_defs`, or let 50 ms and more pass.",
    },
    Lint {
        code: "short-interval",
        title: "adverts come so often that a busy node misses them",
        why: "Three adverts that a loaded machine sends or reads too late cause a needless failover.",
        example: "advert_int 0.01                              # without vrrp_rt_priority",
        remedy: "Set `vrrp_rt_priority 50` in `global_defs`, or an interval of 0.05 and more.",
    },
    Lint {
        code: "slow-real-server-check",
        title: "a check of a real server may take longer than the time between two",
        why: "A server that does not answer is noticed after the timeout, not after `delay_loop`, and gets traffic until then.",
        example: "virtual_server 10.0.0.100 80 { delay_loop 2 ... TCP_CHECK { connect_timeout 10 } }",
        remedy: "Set `connect_timeout` to no more than `delay_loop`.",
    },
    Lint {
        code: "strict-drops-packets",
        title: "strict mode keeps clients from the address",
        why: "By the letter of VRRP a master that does not own an address only forwards for it. So with `vrrp_strict` no service and no `ping` is answered there, and virtual servers get nothing. That is right for a gateway alone.",
        example: "global_defs { vrrp_strict }\nvrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } ... }      # a web server",
        remedy: "Take `vrrp_strict` away.",
    },
    Lint {
        code: "subnet-out-of-reach",
        title: "an address is in no network of the node",
        why: "Neighbours ask their own network for an address. One that belongs to another network is unreachable, however well it fails over.",
        example: "unicast_src_ip 10.0.0.1\nvirtual_ipaddress { 10.0.1.100/24 }           # on the same interface",
        remedy: "Correct the address, or say by `dev` on which interface it is. It is no fault where a router sends the traffic to this node.",
    },
    Lint {
        code: "unusable-regex",
        title: "a `regex` that nothing can match",
        why: "The page is fetched and never judged, so a real server that is broken keeps its traffic. keepalived says nothing of it.",
        example: "HTTP_GET { url { path / regex \"a(b\" } }",
        remedy: "Close what is open; the message has the place. Round brackets, dots and the like are themselves behind a `\\`.",
    },
    Lint {
        code: "version-differs",
        title: "nodes speak other versions of VRRP",
        why: "They drop each other's adverts, and both serve.",
        example: "a.conf: vrrp_version 2\nb.conf: vrrp_version 3",
        remedy: "Write the same version on each node.",
    },
    Lint {
        code: "virtual-server-without-address",
        title: "no instance holds the address of a virtual server",
        why: "Clients reach a virtual server only on a node that has its address. One that no instance moves stays with one node, or with none.",
        example: "virtual_server 10.0.0.101 80 { ... }          # and virtual_ipaddress { 10.0.0.100 }",
        remedy: "Add the address to `virtual_ipaddress` of an instance. It is no fault where a router sends the traffic to this node.",
    },
    Lint {
        code: "weight-too-small",
        title: "a check fails, and the address stays",
        why: "A weight moves the address only if the priority falls below that of another node. One of 150 that loses 5 is still above a backup of 100.",
        example: "vrrp_instance web { priority 150 track_script { chk weight -5 } ... }",
        remedy: "Take a weight that is larger than the distance to the other node, or none: then a failure is a fault.",
    },
];
