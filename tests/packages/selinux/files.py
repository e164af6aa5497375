"""The configurations and scripts of the guests."""

from machine import HOST, REPOSITORY, VIP

# The long interval keeps a guest on a loaded host from missing advertisements.
INSTANCE = f"""
    interface eth0
    virtual_router_id 51
@node1 priority 150
@node2 priority 100
    advert_int 3
    virtual_ipaddress {{
        {VIP}/24
    }}
"""

BASIC = f"vrrp_instance web {{{INSTANCE}}}\n"

# What works without a boolean. The kernel of the guests has no nftables for IP.
FEATURES = f"""
global_defs {{
    script_user daemon
    enable_script_security
    control_group daemon
    notify_fifo /run/keepalived/states root
    vrrp_rt_priority 10
    vrrp_no_swap
    enable_dbus
    enable_snmp_vrrp
}}
vrrp_script script {{
    script "/usr/bin/test ! -e /etc/keepalived/unhealthy"
    interval 5
    timeout 60
}}
vrrp_script ping {{
    probe ping {HOST}
    interval 5
    timeout 60
}}
vrrp_script http {{
    probe http://{HOST}/
    interval 5
    timeout 60
}}
vrrp_track_process journal {{
    process systemd-journal
}}
vrrp_track_file weight {{
    file /run/keepalived/weight
    init_file 0
    weight 0
}}
bfd_instance peer {{
@node1 neighbor_ip 192.0.2.2
@node2 neighbor_ip 192.0.2.1
    min_rx 1000
    min_tx 1000
    multiplier 10
}}
vrrp_instance web {{{INSTANCE}
    use_vmac
    track_script {{
        script
        ping
        http
    }}
    track_process {{
        journal
    }}
    track_file {{
        weight
    }}
    track_bfd {{
        peer
    }}
    notify_master "/usr/local/bin/record confined" root
    notify "/usr/libexec/keepalived/record unconfined" root
}}
virtual_server {VIP} 80 {{
    delay_loop 5
    lb_algo rr
    lb_kind DR
    protocol TCP
    alpha
    real_server {HOST} 80 {{
        HTTP_GET {{
            connect_timeout 60
            url {{
                path /
                regex "in s[a-z]+ce"
            }}
        }}
        TCP_CHECK {{
        }}
        MISC_CHECK {{
            misc_path /usr/bin/true
            misc_timeout 60
        }}
    }}
}}
"""

# The ports of the listener and of etcd need keepalived_connect_any.
CLUSTER = f"""
global_defs {{
    metrics 0.0.0.0:9165
    nodes 192.0.2.1:9165 192.0.2.2:9165
}}
{BASIC}
vrrp_service scratch {{
    agent /usr/libexec/keepalived/Dummy
    timeout 120
    stop_timeout 120
    params {{
        state /run/scratch
    }}
}}
vrrp_service confined {{
    agent ocf:heartbeat:Dummy
    timeout 120
    stop_timeout 120
    params {{
        state /run/confined
    }}
}}
vrrp_takeover web {{
    lease {{
        etcd http://{HOST}:2379
        on_store_loss release
        ttl 30
    }}
    services {{
        confined
        scratch
        address
    }}
}}
"""


def from_pair(name, replacements):
    """Returns a file of the shipped HAProxy pair, without IPv6."""
    lines = (REPOSITORY / "examples/haproxy-pair" / name).read_text().splitlines(keepends=True)
    text = "".join(line for line in lines if "VIP6" not in line)
    for old, new in replacements.items():
        assert old in text, f"{name} lacks `{old}`"
        text = text.replace(old, new)
    return text


FILES = {
    "/etc/keepalived/pair.conf": from_pair("keepalived.conf", {
        "lb1": "node1", "advert_int 0.1": "advert_int 3", "interval 1 timeout 2": "interval 2 timeout 10"}),
    "/etc/haproxy/haproxy.cfg": from_pair("haproxy.cfg", {
        "192.0.2.11:8080": f"{HOST}:80", "192.0.2.12:8080": f"{HOST}:80"}),
    "/etc/keepalived/keepalived.conf": BASIC,
    "/etc/keepalived/basic.conf": BASIC,
    "/etc/keepalived/features.conf": FEATURES,
    "/etc/keepalived/cluster.conf": CLUSTER,
    "/var/lib/neutron/ha_confs/router/keepalived.conf": BASIC,
    "/etc/snmp/snmpd.conf": "master agentx\nagentaddress 127.0.0.1\nrocommunity public 127.0.0.1\n",
    # RHEL's unit lacks this mount, which its policy denies.
    "/etc/systemd/system/haproxy.service.d/rhel.conf": "[Service]\nBindReadOnlyPaths=\n",
    # As on RHEL, snmpd runs as root.
    "/etc/systemd/system/snmpd.service": "[Service]\nExecStart=/usr/sbin/snmpd -f\n",
}

RECORD = '#!/bin/sh\ncat /proc/self/attr/current > "/run/keepalived/$1"\n'

SCRIPTS = {
    "/usr/local/bin/record": RECORD,
    "/usr/libexec/keepalived/record": RECORD,
    "/usr/libexec/keepalived/Dummy": '#!/bin/sh\nexec /usr/lib/ocf/resource.d/heartbeat/Dummy "$@"\n',
}
