# Differences between the configuration and the kernel: a rejected service, entries changed with ipvsadm, and a recreated
# sync interface.

. /real_servers.sh
real_servers
create_sync_link() {
    ip link add sync type dummy
    ip address add 10.9.0.1/24 dev sync
    ip link set sync up
}
create_sync_link
cat > /work/$name.conf << 'END'
global_defs {
    lvs_sync_daemon sync id 9
}
vrrp_instance A {
    interface rs1
    virtual_router_id 51
    priority 255
    virtual_ipaddress {
        10.0.0.101
    }
}
virtual_server 10.0.0.101 80 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.1.2 80 {
    }
}
virtual_server 10.0.0.101 81 {
    lb_algo rr
    lb_kind TUN type gue port 6080 csum
    protocol TCP
    real_server 10.1.2.2 81 {
    }
}
virtual_server 10.0.0.101 82 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    persistence_timeout 10
    persistence_engine absent
    real_server 10.1.2.2 82 {
    }
}
END
log() { cat /tmp/$name.log; }
table() { ipvsadm -Sn | sort | tr '\n' ';'; }
status() { daemon -r /tmp/$name.r status "$@" 2>&1; }
# The backup sync daemon joins this multicast group on the interface that it is bound to.
sync_groups() { ip maddress show dev sync; }

daemon -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &
eventually "one rejected service does not cost the virtual IP" "ip -br address show rs1" "10.0.0.101/32"
eventually "status --check warns with the cause" "status --check" "^WARNING - .*10.0.0.101:82/tcp: .*engine not found"
configured=$(table)

ipvsadm --stop-daemon master
ipvsadm -D -t 10.0.0.101:81
ipvsadm -E -t 10.0.0.101:80 -s wrr
ipvsadm -e -t 10.0.0.101:80 -r 10.1.1.2:80 -m -w 5
eventually "status shows a deleted service" status "^10.0.0.101:81/tcp +DOWN .*missing from the IPVS table"
check "status shows a changed weight" "$(status)" "^  10.1.1.2:80 +UP .* 5 .1."
kill -HUP $(cat /tmp/$name.p)
eventually "a reload of the same file restores the table" table "^$configured$"
check "and the stopped sync daemon" "$(ipvsadm -L --daemon)" "^master sync daemon"
check "the rejection is logged once" "$(log | grep -c 'IPVS cmd')" "^1$"
check "a supported tunnel causes no warning" "$(log | grep -c 'tunnel type')" "^0$"

kill -KILL $(cat /tmp/$name.c)
eventually "a respawned checker process is rejected too" "grep -c IPVS.cmd /tmp/$name.log" "^2$"
eventually "status --check still warns" "status --check" "^WARNING - .*engine not found"
check "the instance was never in FAULT" "$(log | grep -c 'Entering FAULT')" "^0$"
check "the sync daemon was not restarted needlessly" "$(log | grep -c 'Restarting the IPVS sync')" "^0$"

check "the sync daemon uses its interface" "$(sync_groups)" "224.0.0.81"
ip link delete sync
create_sync_link
eventually "the sync daemon moves to the recreated interface" sync_groups "224.0.0.81"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
