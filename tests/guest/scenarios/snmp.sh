# The SNMP objects and traps of virtual servers. Needs snmpd, snmptrapd and snmpbulkwalk:
#
#   tests/guest/run.sh --with snmpd=/usr/sbin/snmpd --with snmptrapd=/usr/sbin/snmptrapd \
#       --with snmpbulkwalk=/usr/bin/snmpbulkwalk PROGRAM snmp.sh

. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
export MIBS= SNMP_PERSISTENT_DIR=/tmp/$name.state
cat > /work/snmpd.conf << 'END'
agentAddress udp:127.0.0.1:1161
master agentx
agentXSocket /tmp/agentx
rocommunity public
trap2sink 127.0.0.1:1162 public
END
echo 'disableAuthorization yes' > /work/snmptrapd.conf
snmpd -C -c /work/snmpd.conf -f -Lf /tmp/$name.agent &
snmptrapd -C -c /work/snmptrapd.conf -f -On -Lf /tmp/$name.traps 127.0.0.1:1162 &
cat > /work/snmp.conf << 'END'
global_defs {
    router_id node1
    enable_snmp_checker
    enable_traps
    snmp_socket /tmp/agentx
    snmp_vs_stats_update_interval 1
}
virtual_server_group some {
    10.0.0.101 81
    fwmark 7
}
virtual_server 10.0.0.100 80 {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    quorum 4
    sorry_server 10.1.1.2 99
    real_server 10.1.1.2 80 {
        weight 3
        TCP_CHECK {
        }
    }
    real_server 10.1.2.2 80 {
        TCP_CHECK {
        }
    }
}
virtual_server fwmark 5 {
    lb_algo sh
    lb_kind DR
    real_server 10.1.1.2 0 {
    }
}
END
daemon -C -n -l -D -f /work/snmp.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &

walk() {
    snmpbulkwalk -t 5 -v2c -c public -On 127.0.0.1:1161 .1.3.6.1.4.1.9586.100.5.3 | sed 's/.1.3.6.1.4.1.9586.100.5//'
}

eventually "both are up" walk "^.3.3.1.21.1 = Gauge32: 2"
eventually "the walk has an end" walk "^.3.6.1.0 = INTEGER: 2"
found=$(walk)
check "the group is there" "$found" '^.3.1.1.2.1 = STRING: "some"'
check "the sorry server comes first" "$found" "^.3.4.1.2.1.1 = INTEGER: 2"
check "the sorry server has counters while it is unused" "$found" "^.3.4.1.14.1.1 = Gauge32: 0"
check "a real server has its weight" "$found" "^.3.4.1.7.1.2 = INTEGER: 3"
for client in 1 2 3 4; do ask 10.0.0.100 80 > /dev/null; done
eventually "connections are counted" walk "^.3.3.1.38.1 = Counter64: 4"
check "those of real servers too" "$(walk)" "^.3.4.1.27.1.3 = Counter64: [1-4]"
silence rs2
eventually "one is down" walk "^.3.4.1.6.1.3 = INTEGER: 2"
check "and the quorum is lost" "$(walk)" "^.3.3.1.23.1 = INTEGER: 2"
ask 10.0.0.100 80 > /dev/null
eventually "a connection to the sorry server is counted" walk "^.3.4.1.27.1.1 = Counter64: [1-9]"
traps() {
    sed 's/.1.3.6.1.4.1.9586.100.5//g; s/ = [A-Za-z0-9-]*: / /g' /tmp/$name.traps
}
service="	.3.3.1.2 2	.3.3.1.5 1	.3.3.1.6 0A 00 00 64 	.3.3.1.7 80	.3.3.1.8 1"
eventually "a trap reports the real server" traps \
    ".3.5.0.1	.3.4.1.3 1	.3.4.1.4 0A 01 02 02 	.3.4.1.5 80	.3.4.1.6 2$service	.3.3.1.21 1	.3.3.1.20 2	.1.2.0 \"node1\""
eventually "a trap reports the quorum" traps ".3.5.0.2$service	.3.3.1.23 2	.3.3.1.22 4	.3.3.1.21 1	.3.3.1.20 2	.1.2.0 \"node1\""
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
eventually "the shutdown ends the quorum" traps ".3.5.0.2$service	.3.3.1.23 3	.3.3.1.22 4	.3.3.1.21 1	.3.3.1.20 2"
marked="	.3.3.1.2 1	.3.3.1.4 5	.3.3.1.8 [0-9]"
eventually "it takes real servers down" traps ".3.5.0.1	.3.4.1.3 1	.3.4.1.4 0A 01 01 02 	.3.4.1.5 0	.3.4.1.6 2$marked	.3.3.1.21 0"
eventually "and then their virtual server" traps ".3.5.0.2$marked	.3.3.1.23 3	.3.3.1.22 1	.3.3.1.21 0	.3.3.1.20 1"
