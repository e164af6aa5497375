# Global IPVS settings: timeouts, flushing, the sync daemons and firewall marks. They must survive the death of any
# process, and be restored at shutdown.

. /real_servers.sh
real_servers

# configure LINES [SERVERS]: writes a configuration with these lines in global_defs, and these virtual servers.
configure() {
    printf 'global_defs {\n%s\n}\n%s\n' "$1" "$2" > /work/$name.conf
}

# virtual SERVICE [LINES]: prints a virtual server with both real servers.
virtual() {
    printf 'virtual_server %s {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n%s\n' "$1" "$2"
    printf 'real_server 10.1.1.2 80 {\n}\nreal_server 10.1.2.2 80 {\n}\n}\n'
}

run() {
    # Truncate the log now, or the check below could read that of the previous daemon.
    : > /tmp/$name.log
    daemon $options -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &
    eventually "$1" "$2" "$3"
}

reload() {
    kill -HUP $(cat /tmp/$name.p)
    eventually "$1" "$2" "$3"
}

# Waits until the checker process has handled all its requests. Before that, it may take a minute without counting as
# hung.
settled() {
    dumps=$(grep -c Printing.checker.data /tmp/$name.log)
    kill -USR1 $(cat /tmp/$name.p)
    eventually "it has settled" "grep -c Printing.checker.data /tmp/$name.log" "^$((dumps + 1))$"
}

# successor SIGNAL: sends SIGNAL to the checker process and waits for its replacement.
successor() {
    before=$(cat /tmp/$name.c)
    kill -$1 $before
    eventually "the checker process is replaced after SIG$1" other_pid yes
}
other_pid() {
    [ -s /tmp/$name.c ] && [ "$(cat /tmp/$name.c)" != "$before" ] && echo yes
}

table() { ipvsadm -Sn; }
# table_without PATTERN: prints "none" if no line of the table matches.
table_without() { ipvsadm -Sn | grep -q -e "$1" || echo none; }
timeouts() { ipvsadm -L --timeout; }
sync_daemons() { ipvsadm -L --daemon | sort | cut -d, -f 1,2 | tr -d '\n'; }
marks() { nft list ruleset | tr -d '\n'; }
# empty COMMAND: prints "empty" if COMMAND prints nothing, since a check cannot match empty output.
empty() { [ -n "$($1)" ] || echo empty; }

modprobe ip_vs
ipvsadm -A -t 10.0.0.100:99 -s rr
ipvsadm --set 901 121 301
configure "lvs_flush
lvs_flush_on_stop
lvs_timeouts tcp 100 udp 50
lvs_sync_daemon rs2 id 7
lvs_netlink_cmd_rcv_bufs 300000" "$(virtual '10.0.0.100 80')"
run "a virtual server" table "-r 10.1.2.2:80"
check "lvs_flush: and nothing else" "$(table | wc -l)" "^3$"
check "lvs_timeouts: what is not given stays" "$(timeouts)" ": 100 121 50"
check "lvs_sync_daemon: both sync daemons run" "$(sync_daemons)" "^backup sync daemon .mcast=rs2, syncid=7master .*, syncid=7"
kill -KILL $(cat /tmp/$name.p) $(cat /tmp/$name.r) $(cat /tmp/$name.c)
run "the next daemon starts when all processes were killed" "cat /tmp/$name.log" "Startup complete"
settled
check "it adopts the sync daemons" "$(sync_daemons)$(grep -c 'already run' /tmp/$name.log)" "^backup .*, syncid=7master .*, syncid=70$"
ipvsadm -A -t 10.0.0.100:99 -s rr
successor KILL
configure "lvs_flush_on_stop VS
lvs_timeouts tcpfin 60" "$(virtual '10.0.0.100 80')"
reload "a reload applies its timeouts on top of the original ones" timeouts ": 901 60 301"
eventually "the reload stops the sync daemons" "empty sync_daemons" empty
check "a respawned checker process does not flush" "$(table | wc -l)" "^4$"
settled
kill -STOP $(cat /tmp/$name.c)
configure "lvs_flush_on_stop VS
lvs_timeouts tcpfin 60" "$(virtual '10.0.0.100 81')"
reload "a reload takes effect in the replacement of a hung checker process" table "-t 10.0.0.100:81 -r 10.1.2.2:80"
check "the removed virtual server is gone" "$(table_without '100:80 ')" none
settled
kill -STOP $(cat /tmp/$name.c)
configure "" "vrrp_instance A {
virtual_router_id 51
interface rs2
}"
reload "a reload removes the last virtual server despite a hung checker process" "table_without :81" none
configure "lvs_flush_on_stop VS
lvs_timeouts tcpfin 60" "$(virtual '10.0.0.100 80')"
reload "a later reload adds a virtual server again" table "-t 10.0.0.100:80 -r 10.1.2.2:80"
settled
successor STOP
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
check "the timeouts are those before the start" "$(timeouts)" ": 901 121 301"
check "lvs_flush_on_stop VS: only its own service is gone" "$(table)" "^-A -t 10.0.0.100:99 -s rr$"

serve rs1 80
serve rs2 80
answers() {
    for request in 1 2 3; do ask $1 $2 20; done | sort | uniq | tr '\n' ' '
}
group="virtual_server_group G {
10.0.0.100 80
10.0.0.101-10.0.0.103 81
}"
ip address add 10.0.0.102/32 dev virtual
configure "nftables_ipvs" "$group
$(virtual 'group G')"
run "nftables_ipvs: one service for all addresses" table "^-a -f 1000 -r 10.1.2.2:80"
check "the nftables table is the same as keepalived's" "$(marks)" "ip keepalived_ipvs .*10.0.0.100 . 80 : 0x000003e8,.*10.0.0.101-10.0.0.103 . 81 : 0x000003e8.*filter - 1; .*ip daddr . tcp dport map @tcp_map return"
check "clients are served at every address" "$(answers 10.0.0.100 80)$(answers 10.0.0.102 81)" "^rs1 rs2 rs1 rs2 $"
nft flush ruleset
eventually "a flushed ruleset is restored" marks "0x000003e8"
successor KILL
configure "nftables_ipvs mine" "virtual_server_group H {
10.0.0.100 82
}
$group
$(virtual 'group H')
$(virtual 'group G')"
reload "a reload gives the next mark" marks "ip mine .*10.0.0.100 . 82 : 0x000003e9"
check "and leaves that of another group" "$(marks)" "10.0.0.100 . 80 : 0x000003e8"
check "the old table is gone" "$(marks | grep -c keepalived_ipvs)" "^0$"
eventually "the new group has its service" table "^-a -f 1001 -r 10.1.2.2:80"
check "both are served" "$(answers 10.0.0.100 80)$(answers 10.0.0.100 82)" "^rs1 rs2 rs1 rs2 $"
configure "nftables_ipvs mine" "virtual_server_group H {
10.0.0.100 82
10.0.0.104 82
}
virtual_server_group G {
10.0.0.101-10.0.0.102 81
10.0.0.100 83
}
$(virtual 'group H')
$(virtual 'group G')"
reload "a new address of a group has its mark" marks "10.0.0.104 . 82 : 0x000003e9"
check "so does a new address of the other group" "$(marks)" "10.0.0.100 . 83 : 0x000003e8"
check "a narrowed range has its mark" "$(marks)" "10.0.0.101-10.0.0.102 . 81 : 0x000003e8"
check "removed addresses have no mark" "$(marks | grep -c -e '100 . 80 ' -e '103 . 81')" "^0$"
check "the services are unchanged" "$(table | grep -e '-A -f' | cut -d ' ' -f 3 | sort | tr '\n' ' ')" "^1000 1001 $"
check "clients are served by them" "$(answers 10.0.0.100 83)$(answers 10.0.0.102 81)$(answers 10.0.0.100 82)" "^rs1 rs2 rs1 rs2 rs1 rs2 $"
ipvsadm -C
eventually "a flushed IPVS table is restored" table "^-a -f 1001 -r 10.1.2.2:80"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
check "the marks are removed" "$(empty marks)" empty

is_over() { readlink /proc/$1/exe > /dev/null || echo over; }
options=-I
configure "" "$(virtual '10.0.0.100 80')"
run "with -I" table "-r 10.1.2.2:80"
kill -KILL $(cat /tmp/$name.p)
eventually "the checker process exits with its supervisor" "is_over $(cat /tmp/$name.c)" over
check "and leaves the table" "$(table)" "-r 10.1.2.2:80"
options=
run "the next daemon starts" "cat /tmp/$name.log" "Startup complete"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
check "it removes its own virtual server" "$(table_without '100:80 ')" none
