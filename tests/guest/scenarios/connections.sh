# IPVS connection synchronization: a client's connection survives the failure of the director that it goes through.

for bridge in outer inner; do
    ip link add $bridge type bridge
    ip link set $bridge up
done
hosts d1 d2 rs cl
lan outer cl 10.0.0.9 eth0
lan inner rs 10.1.0.11 eth0
ip -n rs route add default via 10.1.0.100

# `notify_stop` runs after the VIPs have been removed.
printf '#!/bin/sh\ncat /proc/net/ip_vs > /tmp/%s.table\n' $name > /work/$name.stop
chmod 755 /work/$name.stop

# balancer HOST PRIORITY [SERVERS]
balancer() {
    cat > /work/$name.$1.conf << END
global_defs {
    lvs_sync_daemon eth1 inst clients
    child_wait_time 30
}
vrrp_instance clients {
    interface eth0
    virtual_router_id 51
    priority $2
    notify_stop /work/$name.stop
    virtual_ipaddress {
        10.0.0.100/24
        10.1.0.100/24 dev eth1
    }
}
$3
END
    ip netns exec $1 daemon -n -l -D -f /work/$name.$1.conf -p /tmp/$name.$1.p -r /tmp/$name.$1.r -c /tmp/$name.$1.c \
        > /tmp/$name.$1.log 2>&1 &
}
servers="virtual_server 10.0.0.100 7 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.0.11 7 {
    }
}"
for number in 1 2; do
    lan outer d$number 10.0.0.$number eth0
    lan inner d$number 10.1.0.$number eth1
    ip netns exec d$number sysctl -qw net.ipv4.ip_forward=1
done

sync_daemons() { ip netns exec $1 ipvsadm -L --daemon; }
connections() { ip netns exec $1 cat /proc/net/ip_vs_conn; }
other_pid() { [ -s $1 ] && [ "$(cat $1)" != "$before" ] && echo yes; }

balancer d1 150 "$servers"
eventually "the MASTER runs the master sync daemon" "sync_daemons d1" "^master sync daemon .mcast=eth1, syncid=51,"
# The second director has no virtual server yet, but must already receive the connections.
balancer d2 100
eventually "the BACKUP runs the backup sync daemon" "sync_daemons d2" "^backup sync daemon .mcast=eth1, syncid=51,"
check "a sync daemon runs" "$(sync_daemons d1; sync_daemons d2)" "."
check "each director runs exactly one" "$( (sync_daemons d1; sync_daemons d2) | wc -l)" "^2$"
director_2=/tmp/$name.d2
printf '%s\n' "$servers" >> /work/$name.d2.conf
kill -HUP $(cat $director_2.p)
eventually "a reload adds its virtual server" "ip netns exec d2 ipvsadm -Sn" "10.1.0.11:7"

# The real server echoes what the client sends.
mkfifo /tmp/$name.echo /tmp/$name.sent
ip netns exec rs nc -l -p 7 <> /tmp/$name.echo >&0 &
eventually "the real server listens" "ip netns exec rs netstat -ltn" ":7 "
ip netns exec cl nc 10.0.0.100 7 < /tmp/$name.sent > /tmp/$name.received &
exec 3> /tmp/$name.sent
for line in 1 2 3 4 5 6 7 8 9; do
    echo $line >&3
    eventually "an echo of $line" "cat /tmp/$name.received" "^$line$"
done
eventually "the other director knows the connection" "connections d2" "^TCP 0A000009 .* ESTABLISHED"

for process in r c; do
    before=$(cat /tmp/$name.d1.$process)
    kill -9 $before
    eventually "a killed process is respawned" "other_pid /tmp/$name.d1.$process" yes
done
echo more >&3
eventually "the connection survives" "cat /tmp/$name.received" "^more$"
check "the master sync daemon still runs" "$(sync_daemons d1)" "^master"
check "nothing was started twice" "$(grep -c 'IPVS cmd' /tmp/$name.d1.log)" "^0$"

ip link set d1-eth0 down
ip link set d1-eth1 down
kill -9 $(ip netns pids d1)
eventually "after the first director fails, the second runs the master sync daemon" "sync_daemons d2" "^master"
echo last >&3
eventually "the connection continues through the second director" "cat /tmp/$name.received" "^last$"
exec 3>&-
kill $(cat $director_2.p)
eventually "it stops" "is_gone $name.d2" gone
check "no sync daemon is left" "$(sync_daemons d2 | wc -l)" "^0$"
check "the IPVS table has outlasted the VIPs" "$(cat /tmp/$name.table)" "0A01000B:0007"

# With `fast_handover` and no peer, the VIPs stay for an advert interval. `killall` also signals the checker process.
balancer d2 255 "$servers
global_defs {
    fast_handover
}"
eventually "it holds the VIP again" "ip -n d2 address" "10.0.0.100"
eventually "and has its virtual server" "ip netns exec d2 ipvsadm -Sn" "10.1.0.11:7"
kill $(cat $director_2.p $director_2.r $director_2.c)
addresses=$(ip netns exec d2 timeout 30 sh -c 'while grep -q 0A01000B /proc/net/ip_vs; do :; done; ip address')
check "the table is removed" "$addresses" "10.0.0.2/"
check "but only after the handover" "$(echo "$addresses" | grep -c 10.0.0.100)" "^0$"
eventually "it stops again" "is_gone $name.d2" gone
