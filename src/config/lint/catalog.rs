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
        title: "two instances have the same VIP",
        why: "The instances elect their masters independently, and a node keeps the VIP until the last of them leaves \
              MASTER. The VIP can therefore be on two nodes at once.",
        example: "vrrp_instance a { virtual_ipaddress { 10.0.0.100/24 } ... }\nvrrp_instance b { virtual_ipaddress { 10.0.0.100/24 } ... }",
        remedy: "Keep the VIP in only one instance.",
    },
    Lint {
        code: "addresses-differ",
        title: "nodes have different VIPs for one virtual router",
        why: "A VIP that only one node lists is lost when another node becomes MASTER. This also applies to \
              `virtual_ipaddress_excluded`, which adverts do not carry, so the nodes cannot detect that difference \
              at run time. The election itself still works.",
        example: "a.conf: virtual_ipaddress { 10.0.0.100/24 10.0.0.101/24 }\nb.conf: virtual_ipaddress { 10.0.0.100/24 }",
        remedy: "List the same VIPs on every node.",
    },
    Lint {
        code: "alone",
        title: "a node or instance has no failover partner",
        why: "No other node has an instance with the same VRID and VIP, so the VIP is lost when this node fails. The \
              VIP may be mistyped, or the configuration may belong to another cluster.",
        example: "a.conf: virtual_router_id 51\nb.conf: virtual_router_id 52",
        remedy: "Give the instances that belong together the same `virtual_router_id` and the same VIPs.",
    },
    Lint {
        code: "check-cannot-fail",
        title: "a health check succeeds even if the service has failed",
        why: "Only the exit status of a check counts. A shell returns that of its last command, so `|| true`, `; \
              exit 0` or `| wc -l` hides the failure, and the VIP stays on the node. In a shell, `ps aux | grep \
              NAME` and `pgrep -f NAME` find the check itself.",
        example: "vrrp_script chk { script \"/bin/sh -c 'pidof haproxy || true'\" }",
        remedy: "End the command with the test, such as `pidof haproxy`.",
    },
    Lint {
        code: "check-cannot-pass",
        title: "a health check fails even if the service runs",
        why: "The process name is a misspelling of `haproxy`, `nginx` or `pgbouncer`, or the check runs `killall \
              -0`, `pkill -0` or `kill -0` as a `user` or `script_user` that may not signal the server. `--cluster` also reports `/bin/false`.",
        example: "vrrp_script chk { script \"/usr/bin/pidof haprxy\" }",
        remedy: "Correct the name. Use `pidof`, which needs no privileges.",
    },
    Lint {
        code: "check-of-other-host",
        title: "a health check tests a host other than its own",
        why: "A check that names one node's address has the same result on all nodes. When that node fails, the \
              backup's check fails too, and no node holds the VIP. Likewise, a real server whose `connect_ip` is \
              another real server keeps its connections when it fails.",
        example: "a.conf: unicast_src_ip 10.0.0.1 ... probe tcp 10.0.0.1:80\nb.conf: unicast_src_ip 10.0.0.2 ... probe tcp 10.0.0.1:80",
        remedy: "Probe `localhost` or each node's own address. Allow this lint if the VIP is useless without the \
              other host.",
    },
    Lint {
        code: "check-outlives-failover",
        title: "a track script detects failures much more slowly than VRRP",
        why: "A failed node is replaced after a little more than three advert intervals. A failed service is \
              detected only after `interval` times `fall`, and is unavailable until then.",
        example: "vrrp_script chk { interval 60 fall 3 ... }     # 180 s, while a VRRP failover takes 4 s",
        remedy: "Lower `interval` or `fall`.",
    },
    Lint {
        code: "check-reversed",
        title: "a health check fails while its service runs",
        why: "`reverse` inverts the result, and `quorum_max 0` requires that no such process runs. The VIP \
              therefore moves to a node whose service has failed, or to none.",
        example: "vrrp_script chk { script \"/usr/bin/pidof haproxy\" weight -60 reverse }",
        remedy: "Remove `reverse` or `quorum_max`. A negative weight already applies while the check fails.",
    },
    Lint {
        code: "check-stops-service",
        title: "a health check or notify script stops the checked service",
        why: "Without `-0`, `killall` and `pkill` terminate the service in the first run. If `notify_backup` stops \
              the service, the backup's check fails, and the backup cannot take over.",
        example: "vrrp_script chk { script \"/usr/bin/killall haproxy\" }",
        remedy: "Use `killall -0` or `pidof`. Keep a checked service running on all nodes, or let a `vrrp_service` \
              start and stop it.",
    },
    Lint {
        code: "check-tests-differ",
        title: "a health check differs between the nodes",
        why: "The nodes serve the same clients, so a check with another port or path is probably mistyped, and \
              always fails on one node. A check that is `/bin/true` only on the master never moves the VIP.",
        example: "a.conf: probe tcp 127.0.0.1:8080\nb.conf: probe tcp 127.0.0.1:8008",
        remedy: "Use the same test on every node. Allow this lint if the service has another port on one node.",
    },
    Lint {
        code: "check-timeout",
        title: "a hung track script is detected late",
        why: "A hung script counts as failed only after `timeout`. If `timeout` is longer than `interval` times \
              `fall`, a hung service is detected later than one that has crashed.",
        example: "vrrp_script chk { interval 2 fall 2 timeout 10 ... }",
        remedy: "Set `timeout` below `interval` times `fall`, or omit it, so that it defaults to `interval`.",
    },
    Lint {
        code: "check-too-slow",
        title: "a health check needs more than 3 minutes to detect a failure",
        why: "Clients get no answer until the check has failed. `interval` and `delay_loop` are in seconds, not in \
              milliseconds. A slow script beside a faster check is exempt, unless its `interval` is a multiple of \
              500.",
        example: "vrrp_script chk { interval 2000 ... }",
        remedy: "Lower `interval`, `fall` or `delay_loop`.",
    },
    Lint {
        code: "checks-differ",
        title: "a node tracks fewer health checks than another",
        why: "A node that does not track a check keeps the VIPs while its service is down. The entries of \
              `track_script`, `track_process` and `track_file` are counted, including those of the sync group. Their \
              names may differ.",
        example: "a.conf: vrrp_instance web { ... }\nb.conf: vrrp_instance web { track_script { haproxy } ... }",
        remedy: "Track the same checks on every node.",
    },
    Lint {
        code: "checks-from-vip",
        title: "health checks may be sent from an IPv6 VIP",
        why: "With direct routing or tunneling the real servers have the VIP too, so their replies never arrive.",
        example: "virtual_ipaddress { fd00::100/64 }\nvirtual_server fd00::100 80 { lb_kind DR real_server fd00::11 80 { ... } }",
        remedy: "Add `preferred_lft 0` to the VIP, or give it the prefix length 128.",
    },
    Lint {
        code: "checksum-differs",
        title: "split brain: a node rejects another node's VRRPv3 checksum",
        why: "With `old_unicast_checksum` a node sends the checksum of keepalived 1.3.6. A node with \
              `old_unicast_checksum never`, or with another `vrrp_mcast_group4`, drops those adverts, so both \
              become MASTER. Nodes may differ in `v3_checksum_as_v2`, because vrrpd accepts both of its forms; \
              keepalived does not.",
        example: "a.conf: old_unicast_checksum\nb.conf: old_unicast_checksum never",
        remedy: "Remove `old_unicast_checksum` from all nodes, unless a peer runs keepalived 1.3.6 or older.",
    },
    Lint {
        code: "client-probe-locks-out",
        title: "a server may ban the node that runs a client probe",
        why: "A `tcp` probe connects without logging in. After `max_connect_errors` such connections, MySQL and MariaDB \
              block the node's address, also for replication. sshd logs each one, and fail2ban's aggressive mode bans \
              the address.",
        example: "vrrp_instance db { client_probe tcp 10.0.0.100:3306 ... }",
        remedy: "Probe an HTTP health check on the VIP, or use `ping`. To keep the probe, set `skip_name_resolve` on the \
                 database servers, or add the nodes to fail2ban's `ignoreip`, and allow this lint.",
    },
    Lint {
        code: "client-probe-not-of-vip",
        title: "a client probe does not probe a VIP of its instance",
        why: "vrrpd reports the result as the state of the instance's VIPs. A probe of another address can pass while \
              no client is served, and fail while all are. A probe of this node's own address never runs.",
        example: "vrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } client_probe tcp 10.0.0.1:80 ... }",
        remedy: "Probe one of the instance's VIPs.",
    },
    Lint {
        code: "client-probe-of-other-vip",
        title: "a client probe probes the VIP of another instance",
        why: "That VIP can be on another node, so its answer shows nothing about this instance. vrrpd does not run \
              the line, and it verifies no move. The VIPs of one sync group are exempt.",
        example: "vrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } ... }\nvrrp_instance web2 { client_probe tcp 10.0.0.100:80 ... }      # a copy of web",
        remedy: "Probe one of the instance's own VIPs.",
    },
    Lint {
        code: "client-probe-of-virtual-server",
        title: "a client probe cannot reach the master",
        why: "The backup has the same virtual server as the master. Its own IPVS table would take the probe's \
              connection, so vrrpd does not run the probe.",
        example: "vrrp_instance web { client_probe tcp 10.0.0.100:80 ... }\nvirtual_server 10.0.0.100 80 { ... }",
        remedy: "Monitor the virtual server from another host. A `ping` probe still shows whether the VIP is reachable.",
    },
    Lint {
        code: "drain-differs",
        title: "the nodes differ in `drain_connections`",
        why: "A connection survives a planned move only while the old master drains it and the new master forwards it. \
              If only the new master has the keyword, a client also waits up to 4 s longer for its reset.",
        example: "a.conf: drain_connections 60\nb.conf: (no drain_connections)",
        remedy: "Use the same `drain_connections` on all nodes.",
    },
    Lint {
        code: "drain-incomplete",
        title: "`drain_connections` does not cover all connections of an instance",
        why: "The keyword covers the TCP connections to VIPs on the instance's interface. It leaves the ports of \
              virtual servers to the IPVS sync daemon. The other connections break in a move, as without the keyword. \
              So do all connections when a node with priority 255 and `state MASTER` starts.",
        example: "vrrp_instance web { drain_connections 60 ... }\nvirtual_server 10.0.0.100 80 { ... }",
        remedy: "Use `lvs_sync_daemon` for virtual servers, an instance for each interface that has VIPs, and \
                 `state BACKUP`. To accept the remaining gap, add `# vrrpd: allow drain-incomplete` to the instance.",
    },
    Lint {
        code: "drain-with-role",
        title: "a drain keeps clients on a former primary",
        why: "`drain_connections` is for proxies, where every node can serve every client. During a drain, existing \
              connections still reach the old master. A database there may have become a replica.",
        example: "vrrp_script primary { selects_role ... }\nvrrp_instance db { drain_connections 60 track_script { primary } ... }",
        remedy: "Set `drain_connections` only in the instances of proxies. Use `reset_connections` for a database.",
    },
    Lint {
        code: "drain-without-effect",
        title: "`drain_connections` or `notify_drain` has no effect",
        why: "`drain_connections` does not apply to an instance with a `vrrp_takeover` or without accept mode, or \
              while any virtual server uses a firewall mark. It also needs a VIP on the instance's interface that is \
              not link-local. A move breaks the instance's connections, as without the keyword. `notify_drain` runs \
              only in a drain.",
        example: "vrrp_instance web { drain_connections 60 no_accept ... }",
        remedy: "Set `drain_connections` only in the instances to which it applies, and `notify_drain` only beside it.",
    },
    Lint {
        code: "drain-without-routes",
        title: "a draining node lacks the instance's virtual routes",
        why: "The old master removes its virtual routes and rules when it leaves MASTER, and replies to its clients \
              without them. If it cannot reach one of them, it does not drain, and all its connections break.",
        example: "vrrp_instance web { drain_connections 60 virtual_routes { default via 10.0.0.254 } ... }",
        remedy: "Give every node a permanent route to the clients. If the virtual routes are for other traffic, add \
                 `# vrrpd: allow drain-without-routes` to the instance.",
    },
    Lint {
        code: "equal-priority",
        title: "two nodes have the highest priority",
        why: "The nodes' IP addresses and their start order decide which one is MASTER. Two nodes with priority \
              255 that ignore adverts (`owner_ignore_adverts`, or strict mode) both stay MASTER, which is reported \
              as a split brain error.",
        example: "a.conf: priority 100\nb.conf: priority 100",
        remedy: "Give the preferred node a higher priority. If no node is preferred, set `nopreempt` on all nodes and \
              allow this lint.",
    },
    Lint {
        code: "fencing-differs",
        title: "nodes have different `fence` blocks",
        why: "A node without `fence` blocks starts the services while a crashed master still runs them. Each node \
              tests only its own block, so a wrong block for a peer fails when it is needed. Running nodes compare \
              the agent, address and plug; only `check --cluster` also compares the credentials.",
        example: "a.conf: fence a { params { plug 1 } ... }\nb.conf: fence a { params { plug 7 } ... }",
        remedy: "Use the same `fence` blocks on every node. `action`, `timeout` and `delay` may differ.",
    },
    Lint {
        code: "gateway-splits",
        title: "the VIPs of a router do not move together when a link fails",
        why: "A router forwards traffic only while it has both its inside VIP and its default route. Without a \
              sync group, only the instance on the failed link moves.",
        example: "vrrp_instance wan { interface eth0 virtual_routes { default via 192.0.2.1 } ... }\nvrrp_instance lan { interface eth1 ... }      # without a vrrp_sync_group",
        remedy: "Put both instances into one `vrrp_sync_group`. Allow this lint if the node forwards nothing.",
    },
    Lint {
        code: "groups-differ",
        title: "nodes have different sync groups",
        why: "Instances that fail over together on one node fail over separately on another, so a gateway's inside \
              and outside VIPs can end up on different nodes.",
        example: "a.conf: vrrp_sync_group g { group { lan wan } }\nb.conf: no group",
        remedy: "Define the same sync groups on every node.",
    },
    Lint {
        code: "interfaces-differ",
        title: "nodes have a VIP or their adverts on different links",
        why: "Nodes may have different names for a link. But if one node uses two interfaces where another uses \
              one, or the same two names the other way round, one of them is probably on the wrong link.",
        example: "a.conf: interface eth0 virtual_ipaddress { 10.0.0.100/24 }\nb.conf: interface eth0 virtual_ipaddress { 10.0.0.100/24 dev eth1 }",
        remedy: "Correct `interface` or `dev`. Allow this lint if the nodes are cabled differently.",
    },
    Lint {
        code: "interval-differs",
        title: "nodes have different advert intervals",
        why: "VRRPv2 drops adverts with another interval, so both nodes become MASTER. This is reported as a split \
              brain error. VRRPv3 accepts them, and the failover time then depends on which node is MASTER, which \
              is reported as a warning.",
        example: "a.conf: advert_int 1\nb.conf: advert_int 2",
        remedy: "Set the same `advert_int` on every node.",
    },
    Lint {
        code: "lease-differs",
        title: "nodes of one virtual router do not share a lease",
        why: "A node without the `lease` takes the VIP without consulting etcd, so the lease does not prevent \
              split brain. The same holds if the `vrrp_takeover` blocks have different names, because the name is \
              the lease's key.",
        example: "a.conf: vrrp_takeover web { lease { ... } }\nb.conf: no lease",
        remedy: "Use the same `vrrp_takeover` block, with the same name, on every node.",
    },
    Lint {
        code: "master-without-check",
        title: "the master lacks a health check that a backup has",
        why: "The node with the highest priority keeps the VIPs when the tracked script, process, file, interface \
              or BFD session fails. With `nopreempt`, this applies to every node.",
        example: "a.conf: vrrp_instance web { priority 150 ... }\nb.conf: vrrp_instance web { priority 100 track_script { haproxy } ... }",
        remedy: "Track the same objects on every node.",
    },
    Lint {
        code: "metrics-address-copied",
        title: "nodes have the same `metrics` address",
        why: "Only one node has the address, so Prometheus and the other nodes cannot poll the rest. A master does not \
              count such a node as a standby.",
        example: "a.conf: metrics 10.0.0.1:9165\nb.conf: metrics 10.0.0.1:9165",
        remedy: "Give each node its own address in `metrics`. A file for all nodes can select it with `@NAME` conditions.",
    },
    Lint {
        code: "multicast-differs",
        title: "split brain: nodes use different multicast settings",
        why: "A node receives adverts only on its own multicast group, so each node becomes MASTER. With \
              `vmac_xmit_base`, it also misses those sent from a VMAC.",
        example: "a.conf: mcast_dst_ip 224.0.0.18\nb.conf: mcast_dst_ip 224.0.0.19",
        remedy: "Use the same `mcast_dst_ip`, `vrrp_mcast_group4`, `vrrp_mcast_group6` and `vmac_xmit_base` on \
                 every node.",
    },
    Lint {
        code: "network-address",
        title: "a VIP is the network or broadcast address of its subnet",
        why: "Many hosts do not send to the first or last IPv4 address of their subnet. The first address of an \
              IPv6 subnet is an anycast address, for which every router on the link answers.",
        example: "virtual_ipaddress { 10.0.0.0/24 }",
        remedy: "Use a host address, or correct the prefix length.",
    },
    Lint {
        code: "never-master",
        title: "no node can stay MASTER of a sync group",
        why: "A node is MASTER for all members of a sync group or for none. If each node has the highest priority \
              for a different member, the nodes keep preempting each other and the group flaps.",
        example: "a.conf: lan has priority 150, wan 100\nb.conf: lan has priority 100, wan 150      # and both have group { lan wan }",
        remedy: "Give one node the highest priority for all members, or remove the sync group.",
    },
    Lint {
        code: "no-accept-with-service",
        title: "`no_accept` drops the packets for a service on the VIP",
        why: "With `no_accept`, the MASTER forwards packets but accepts none for its VIPs. That suits only a \
              gateway, and this instance has a client probe, a virtual server or the check of a server such as \
              HAProxy.",
        example: "vrrp_instance web { no_accept client_probe tcp 10.0.0.100:80 ... }",
        remedy: "Remove `no_accept`.",
    },
    Lint {
        code: "no-script-user",
        title: "scripts may have no user to run as",
        why: "With `enable_script_security`, a script for which no user is configured runs as `keepalived_script`. \
              On a node without that user the script is disabled, so a failed service causes no failover.",
        example: "global_defs { enable_script_security }\nvrrp_script chk { script /usr/local/bin/check }",
        remedy: "Add `script_user USER` above `enable_script_security`. Allow this lint if every node has the user \
              `keepalived_script`.",
    },
    Lint {
        code: "no-usable-real-server",
        title: "every real server of a virtual server has weight 0",
        why: "A real server with weight 0 receives no new connections, and the virtual server has no \
              `sorry_server`.",
        example: "virtual_server 10.0.0.100 80 { real_server 10.0.0.11 80 { weight 0 } }",
        remedy: "Raise the weight of a real server.",
    },
    Lint {
        code: "nodes-differ",
        title: "nodes have different `nodes` lines",
        why: "A node polls only the addresses in its own line. It misses a split brain with a node that it does not \
              list, and does not count that node as a standby.",
        example: "a.conf: nodes 10.0.0.1:9165 10.0.0.2:9165\nb.conf: nodes 10.0.0.2:9165 10.0.0.3:9165",
        remedy: "Use the same line on all nodes. It lists every node, including the one that reads it.",
    },
    Lint {
        code: "nodes-without-metrics",
        title: "the other nodes cannot poll this node",
        why: "A `metrics` line replaces the listener that `nodes` opens. A node without a listener at its address in `nodes` \
              is unknown to the others, and a master does not count it as a standby.",
        example: "global_defs {\n    metrics 127.0.0.1:9165\n    nodes 10.0.0.1:9165 10.0.0.2:9165\n}",
        remedy: "Add this node's address and port from `nodes` to `metrics`, and remove `control off`. Allow the lint \
              if the other nodes reach the listener through NAT or a proxy.",
    },
    Lint {
        code: "nopreempt-with-weight",
        title: "a weighted check cannot cause a failover under `nopreempt`",
        why: "A weighted check only lowers the priority of the MASTER and relies on a higher-priority node to \
              preempt it. With `nopreempt` no node does, so the VIP stays on the node whose service has failed.",
        example: "vrrp_instance web { nopreempt track_script { chk weight -60 } ... }",
        remedy: "Remove the weight. A failure then puts the instance into FAULT, which releases the VIP. Allow \
              this lint if the script fails over by stopping the daemon.",
    },
    Lint {
        code: "nothing-to-run",
        title: "the configuration defines nothing to run",
        why: "The configuration has no `vrrp_instance`, `virtual_server`, `bfd_instance` or static address, route \
              or rule. This usually means that a template produced an empty file, an `include` matched nothing, or \
              all lines are for another `@NAME`.",
        example: "global_defs {\n    router_id lb1\n}",
        remedy: "Check how the file is generated and what it includes. For a fragment that another file includes, \
              check the main file instead, or pass `--allow nothing-to-run`.",
    },
    Lint {
        code: "number-shared",
        title: "two virtual routers use the same VRID",
        why: "On one LAN they hold a common election, so the lower-priority one becomes BACKUP and no node holds \
              its VIPs.",
        example: "a.conf: virtual_router_id 51 virtual_ipaddress { 10.0.0.100 }\nb.conf: virtual_router_id 51 virtual_ipaddress { 10.0.0.200 }",
        remedy: "Give one of them another `virtual_router_id`. If they are meant to be one virtual router, list the \
              same VIPs on both nodes.",
    },
    Lint {
        code: "peers-one-sided",
        title: "split brain: a node does not send adverts to its peer",
        why: "A node that receives no adverts becomes MASTER, and stays MASTER when its peer should take over. \
              This happens if a `unicast_peer` list lacks a node, if two nodes have the same source address, or if one \
              node uses unicast and another multicast.",
        example: "a.conf: unicast_src_ip 10.0.0.1 unicast_peer { 10.0.0.2 }\nb.conf: unicast_src_ip 10.0.0.2 unicast_peer { 10.0.0.3 }",
        remedy: "List the `unicast_src_ip` of every node in the `unicast_peer` block of all other nodes. Allow this \
              lint if the nodes reach each other through NAT or secondary addresses.",
    },
    Lint {
        code: "ping-without-weight",
        title: "one unreachable host puts every node into FAULT",
        why: "A check without a weight puts its instances into FAULT when it fails. All nodes ping the same host, so \
              if that host dies or stops answering pings, no node holds the VIP.",
        example: "vrrp_script gateway { probe ping 10.0.0.254 ... }      # tracked without a weight",
        remedy: "Add a `weight`, so that a failure only lowers the priority. If an isolated master must release the \
              VIP, keep the check without a weight and list a second address, because one answer is enough. Allow \
              this lint if the VIP is useless without that host.",
    },
    Lint {
        code: "prefix-differs",
        title: "nodes have different prefix lengths for a VIP",
        why: "The prefix length decides which addresses the MASTER reaches directly. After a failover, replies to \
              some clients can take another path or get lost.",
        example: "a.conf: virtual_ipaddress { 10.0.0.100/24 }\nb.conf: virtual_ipaddress { 10.0.0.100/28 }",
        remedy: "Use the same prefix length on every node.",
    },
    Lint {
        code: "probe-of-own-vip",
        title: "a probe or script checks the VIP of its own instance",
        why: "Only the master has the VIP, so a backup checks the master's service instead of its own. When that \
              service fails, the check fails on every node, and without a master it never succeeds again.",
        example: "vrrp_script chk { probe tcp 10.0.0.100:80 ... }\nvrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } track_script { chk } ... }",
        remedy: "Probe `localhost` or the node's own address, and let the service listen there too.",
    },
    Lint {
        code: "probe-without-script",
        title: "keepalived drops a check that has only a `probe`",
        why: "keepalived does not know `probe` and ignores a `vrrp_script` without `script`. A node that runs \
              keepalived with this file, in a mixed pair or after a rollback, keeps the VIP when its service fails. \
              A file that has a keyword such as `fast_handover` without `@vrrpd` is not meant for keepalived, and does \
              not get this lint.",
        example: "vrrp_script chk {\n    @vrrpd probe tcp 127.0.0.1:80\n}",
        remedy: "Add a `script` that performs the same check. vrrpd never runs it, so the program need not be \
              installed there. Allow this lint if no node runs keepalived.",
    },
    Lint {
        code: "ranks-differ",
        title: "only some nodes have a `probe` line in the instance",
        why: "A node with that line has a priority of at most 5 for 30 s after a failure. A node without it then keeps \
              the VIPs, even if its own service is down.",
        example: "a.conf: vrrp_instance web { probe tcp 127.0.0.1:80 ... }\nb.conf: vrrp_instance web { ... }",
        remedy: "Give the instance the same `probe` line on every node.",
    },
    Lint {
        code: "readable-password",
        title: "a file with a password is world-readable",
        why: "Any local user can read the password, and anyone who knows `auth_pass` can take over the VIP.",
        example: "-rw-r--r-- 1 root root keepalived.conf      # with auth_pass",
        remedy: "Run `chmod 600 keepalived.conf`. `auth_pass` is also sent in clear text, so prefer `auth_hmac`.",
    },
    Lint {
        code: "routes-differ",
        title: "nodes have different `virtual_routes`",
        why: "After a failover, traffic takes another path or has none. The destination, type, gateways, table, \
              `from` and `tos` of each route are compared. Values such as `dev`, `src` and `metric` may differ.",
        example: "a.conf: virtual_routes { 10.1.0.0/16 via 10.0.0.254 }\nb.conf: none",
        remedy: "List the same routes on every node. Allow this lint if each node has its own gateway.",
    },
    Lint {
        code: "rules-differ",
        title: "nodes have different `virtual_rules`",
        why: "After a failover, traffic uses another routing table. The preferences and interfaces of the rules \
              may differ.",
        example: "a.conf: virtual_rules { from 10.0.0.100 table 7 }\nb.conf: none",
        remedy: "List the same rules on every node.",
    },
    Lint {
        code: "secret-differs",
        title: "split brain: nodes have different passwords, keys or authentication types",
        why: "A node drops adverts that it cannot authenticate, so both nodes become MASTER. The steps of an \
              `auth_hmac` rollout (none, `receive-only`, `permissive`, `enforce`) are compatible with their \
              neighbors, and so are key lists that contain every node's `active_key`. The content of `file:` keys \
              is not compared.",
        example: "a.conf: auth_pass one\nb.conf: auth_pass two",
        remedy: "Use the same authentication on every node.",
    },
    Lint {
        code: "server-group-too-large",
        title: "a virtual server group has more than 65,536 addresses",
        why: "Each address becomes an IPVS service, and those beyond the limit are ignored. A prefix length in a \
              group selects the whole network.",
        example: "virtual_server_group web { 10.0.0.0/8 80 }",
        remedy: "List only the VIPs, or set `nftables_ipvs` in `global_defs`, which needs one IPVS service for a range \
                 of any size.",
    },
    Lint {
        code: "servers-differ",
        title: "nodes have different virtual servers",
        why: "After a failover, clients reach different real servers, or none. A real server that is set up for one \
              forwarding method (`lb_kind`) does not work with another, and a different health check can \
              remove it on one node only.",
        example: "a.conf: virtual_server 10.0.0.100 80 { ... }\nb.conf: none",
        remedy: "Define the same virtual servers on every node, for example with a shared `include` file.",
    },
    Lint {
        code: "services-differ",
        title: "nodes list different services",
        why: "A service that only one node lists runs nowhere while another node is MASTER. Only the names are \
              compared.",
        example: "a.conf: services { db app }\nb.conf: services { db }",
        remedy: "List the same services on every node.",
    },
    Lint {
        code: "short-detection",
        title: "a BFD detection time is too short for a loaded host",
        why: "The neighbor declares the session down after `multiplier` intervals without a packet. A loaded host \
              can delay the BFD process that long, which causes a failover although the path works.",
        example: "bfd_instance wan { min_tx 10 multiplier 3 ... }      # 30 ms, without bfd_rt_priority",
        remedy: "Set `bfd_rt_priority 50` in `global_defs`, or use a detection time of at least 50 ms.",
    },
    Lint {
        code: "short-interval",
        title: "an advert interval is too short for a loaded host",
        why: "If a loaded host sends three adverts too late, a backup takes over although the MASTER is healthy.",
        example: "advert_int 0.01                              # without vrrp_rt_priority",
        remedy: "Set `vrrp_rt_priority 50` in `global_defs`, or use an `advert_int` of at least 0.05.",
    },
    Lint {
        code: "short-prefix",
        title: "the prefix length of a VIP is too short for a LAN",
        why: "The MASTER treats the whole prefix as its local network, and no longer reaches the remote clients in \
              it. The lint reports lengths below 8 for IPv4, and below 32 for IPv6.",
        example: "virtual_ipaddress { 10.0.0.100/2 }     # meant as /24",
        remedy: "Use the prefix length of the LAN.",
    },
    Lint {
        code: "slow-failover",
        title: "a backup takes over only after minutes",
        why: "A backup waits for three advert intervals after the MASTER has failed. After a weighted check has \
              failed, it waits for its `preempt_delay`. The lint reports more than 60 s for the first, and more \
              than 300 s for the second.",
        example: "advert_int 100      # meant as milliseconds",
        remedy: "Lower `advert_int` or `preempt_delay`. A check without a weight fails over regardless of \
              `preempt_delay`.",
    },
    Lint {
        code: "slow-real-server-check",
        title: "a health check's timeout is longer than its interval",
        why: "A real server that does not respond is detected after the timeout, not after `delay_loop`, and \
              receives traffic until then.",
        example: "virtual_server 10.0.0.100 80 { delay_loop 2 ... TCP_CHECK { connect_timeout 10 } }",
        remedy: "Set `connect_timeout` to at most `delay_loop`.",
    },
    Lint {
        code: "strict-drops-packets",
        title: "strict mode drops all packets to the VIPs",
        why: "By default, RFC 9568 lets a MASTER that is not the address owner forward packets but not accept \
              them. With `vrrp_strict`, local services, virtual servers and `ping` are therefore unreachable on \
              the VIP. That suits only a gateway.",
        example: "global_defs { vrrp_strict }\nvrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } ... }      # a web server",
        remedy: "Remove `vrrp_strict`, unless the node is only a gateway.",
    },
    Lint {
        code: "subnet-on-loopback",
        title: "a VIP puts a whole subnet on the loopback interface",
        why: "Linux treats every IPv4 address of a prefix on `lo` as its own, so the MASTER cannot reach the \
              clients in that subnet.",
        example: "virtual_ipaddress { 10.0.0.100/24 dev lo }",
        remedy: "Remove `dev lo`. A VIP that a routing daemon announces can be on `lo` with the prefix length 32.",
    },
    Lint {
        code: "subnet-out-of-reach",
        title: "a VIP is outside the node's subnets",
        why: "Hosts on the LAN resolve only addresses of their own subnet, so a VIP from another subnet is \
              unreachable even though it fails over.",
        example: "unicast_src_ip 10.0.0.1\nvirtual_ipaddress { 10.0.1.100/24 }           # on the same interface",
        remedy: "Correct the VIP, or name its interface with `dev`. Allow this lint if a router forwards the VIP's \
              traffic to this node.",
    },
    Lint {
        code: "sync-daemon-differs",
        title: "nodes do not synchronize their IPVS connections",
        why: "The backup ignores the master's connections, so a failover can break them.",
        example: "a.conf: lvs_sync_daemon eth0 id 7\nb.conf: lvs_sync_daemon eth0 id 8",
        remedy: "Use the same `id`, `port` and `group` on all nodes. The default `id` is the VRID of `inst`.",
    },
    Lint {
        code: "ttl-rejected",
        title: "split brain: a node rejects the TTL of its peer's adverts",
        why: "A node drops unicast adverts whose TTL is outside the `min_ttl` and `max_ttl` of that peer, so both \
              nodes become MASTER.",
        example: "a.conf: unicast_ttl 10\nb.conf: unicast_peer { 10.0.0.1 min_ttl 250 }",
        remedy: "Raise `unicast_ttl` on the sender, or correct the range on the receiver. Each router on the path \
              lowers the TTL by one.",
    },
    Lint {
        code: "unchecked-real-server",
        title: "a real server has no health check, although others have",
        why: "The real server keeps its share of the connections when it fails.",
        example: "real_server 10.0.0.1 80 { TCP_CHECK { ... } }\nreal_server 10.0.0.2 80 { weight 1 }",
        remedy: "Give the real server the same health check as the others.",
    },
    Lint {
        code: "untracked-check",
        title: "a health check is unused, and an instance tracks no check",
        why: "The `vrrp_script` or `vrrp_track_process` has no effect, so the VIP stays on a node whose service has \
              failed.",
        example: "vrrp_script chk { ... }\nvrrp_instance web { ... }      # without track_script { chk }",
        remedy: "Add the script to the `track_script` block of an instance or sync group, or remove it.",
    },
    Lint {
        code: "unusable-regex",
        title: "a health check's `regex` does not compile",
        why: "The page is fetched but its body is not checked, so a broken real server keeps receiving traffic. \
              keepalived does not report this.",
        example: "HTTP_GET { url { path / regex \"a(b\" } }",
        remedy: "Correct the pattern at the position that the message gives. Escape literal parentheses, brackets and \
              dots with `\\`.",
    },
    Lint {
        code: "unused-check",
        title: "a spare `vrrp_script` is not tracked",
        why: "The script never runs. Every instance has another check, so this one is probably left over.",
        example: "vrrp_script old { ... }\nvrrp_instance web { track_script { haproxy } ... }",
        remedy: "Remove the script, or add it to a `track_script` block.",
    },
    Lint {
        code: "url-without-slash",
        title: "the `path` of an HTTP check does not start with `/`",
        why: "The path is sent as it is written. Most web servers answer such a request with status 400, so every real \
              server with this check is removed.",
        example: "url { path health }",
        remedy: "Start the path with `/`.",
    },
    Lint {
        code: "version-differs",
        title: "split brain: nodes use different VRRP versions",
        why: "A node drops adverts of another VRRP version, so both nodes become MASTER.",
        example: "a.conf: vrrp_version 2\nb.conf: vrrp_version 3",
        remedy: "Set the same `version` or `vrrp_version` on every node.",
    },
    Lint {
        code: "vip-in-use",
        title: "a VIP is also a static address, a peer or a gateway",
        why: "A node has its static addresses in every state, so the VIP is on two nodes. A VIP that is a \
              `unicast_peer`, or the gateway of the instance's default route, conflicts with that host.",
        example: "static_ipaddress { 10.0.0.100/24 dev eth0 }\nvrrp_instance web { virtual_ipaddress { 10.0.0.100/24 } ... }",
        remedy: "Use an address that nothing else has as the VIP.",
    },
    Lint {
        code: "vip-is-source",
        title: "a VIP is the node's own address",
        why: "The address in `unicast_src_ip` or `mcast_src_ip` belongs to this node. When another node becomes \
              MASTER, both have the address, or this node removes it and cannot send adverts. An address owner, \
              with priority 255, is not reported.",
        example: "unicast_src_ip 10.0.0.1\nvirtual_ipaddress { 10.0.0.1/24 }",
        remedy: "Use an address that no node has as the VIP, and the node's own address as the source.",
    },
    Lint {
        code: "virtual-server-without-address",
        title: "a virtual server's address is not a VIP",
        why: "Clients reach a virtual server only on the node that has its address. An address that belongs to no \
              instance does not fail over.",
        example: "virtual_server 10.0.0.101 80 { ... }          # and virtual_ipaddress { 10.0.0.100 }",
        remedy: "Add the address to the `virtual_ipaddress` of an instance. Allow this lint if a router forwards its \
              traffic to this node.",
    },
    Lint {
        code: "vrid-differs",
        title: "split brain: nodes use different VRIDs for one VIP",
        why: "Each VRID has its own election, so each node becomes MASTER and adds the VIP.",
        example: "a.conf: virtual_router_id 51 virtual_ipaddress { 10.0.0.100 }\nb.conf: virtual_router_id 52 virtual_ipaddress { 10.0.0.100 }",
        remedy: "Set the same `virtual_router_id` on every node.",
    },
    Lint {
        code: "weight-too-small",
        title: "a failed check cannot cause a failover",
        why: "A weighted check moves the VIP only if the priority falls below that of another node. A MASTER with \
              priority 150 and weight -5 stays above a backup with priority 100. Only `--cluster` reports this, \
              because it needs the other node's priority.",
        example: "a.conf: priority 150 track_script { chk weight -5 }\nb.conf: priority 100",
        remedy: "Use a weight that exceeds the priority difference between the nodes. Or remove the weight, so that a \
              failure puts the instance into FAULT. Allow this lint if the script fails over by stopping the daemon.",
    },
    Lint {
        code: "wrong-protocol",
        title: "a health check or virtual server has the wrong protocol for its port",
        why: "Plain HTTP on port 443 and TLS on port 80 fail on almost every server. A UDP virtual server for a \
              port such as 80 or 25 receives none of the clients' connections.",
        example: "real_server 10.0.0.11 443 { HTTP_GET { ... } }",
        remedy: "Use `SSL_GET` or `https://` for TLS, and `protocol TCP` for a TCP service. Allow this lint if the \
              port is unusual on purpose.",
    },
];
