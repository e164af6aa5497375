# `vrrpd server`: a drained real server gets no new connections and keeps its existing ones, across reloads and restarts.

. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
cat > /work/steered_servers.conf << 'END'
global_defs {
    @vrrpd control
}
virtual_server 10.0.0.100 80 {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.1.2 80 {
        TCP_CHECK {
        }
    }
    real_server 10.1.2.2 80 {
        TCP_CHECK {
        }
    }
}
END
start_daemon() {
    daemon -n -l -D -f /work/steered_servers.conf -p /tmp/$name.p -r /run/$name.r -c /tmp/$name.c >> /tmp/$name.log 2>&1 &
}

# Runs a subcommand and prints its output and exit status.
control() {
    daemon -r /run/$name.r "$@" 2>&1
    echo "status $?"
}

# Sends five requests and prints the real servers that answered.
answering() {
    for request in 1 2 3 4 5; do ask 10.0.0.100 80; done | sort | uniq | tr '\n' ' '
}

start_daemon
eventually "both get traffic" answering "rs1 rs2"
# Keep a connection idle until both real servers are drained.
{ while [ ! -e /tmp/$name.go ]; do sleep 0.2; done; printf 'GET / HTTP/1.0\r\n\r\n'; sleep 3; } |
    ip netns exec cl nc 10.0.0.100 80 > /tmp/$name.old &
eventually "a client is connected" "cat /proc/net/ip_vs_conn" ESTABLISHED
check "one is drained" "$(control server 10.0.0.100:80 10.1.1.2:80 drain --for 2h --reason disk)" "^10.1.1.2:80 is drained"
check "the other one gets all" "$(answering)" "^rs2 $"
eventually "status shows the reason" "control status" "^  10.1.1.2:80 +DRAINED .* 0 .1. +drain by (root .)?uid 0.?: disk, until "
eventually "status --check warns" "control status --check" "^WARNING - real_server_drained 10.1.1.2:80"
check "the last one is refused" "$(control server 10.0.0.100:80 10.1.2.2:80 drain)" "^status 1$"
check "the refusal changes nothing" "$(answering)" "^rs2 $"
check "--force drains the last one" "$(control server 10.0.0.100:80 10.1.2.2:80 drain --force)" "HAS NO QUORUM .weight 0 of 1.: no server gets new"
check "new connections are not served" "$(answering | wc -w)" "^0$"
touch /tmp/$name.go
eventually "the existing connection is served" "cat /tmp/$name.old" "^rs[12]"
check "one comes back" "$(control server 10.0.0.100:80/tcp 10.1.2.2:80 ready)" "^10.1.2.2:80 is up with weight 1"
check "a wrong name changes nothing" "$(control server 10.0.0.100:80 10.1.2.3:80 drain)" 'did you mean "10.1.2.2:80"'
kill -HUP $(cat /tmp/$name.p)
eventually "the daemon reloads" "cat /tmp/$name.log" "Reload complete"
check "the reload keeps the override" "$(answering)" "^rs2 $"
kill -9 $(cat /tmp/$name.c)
eventually "the checker process is respawned" "grep -c Starting.Healthcheck /tmp/$name.log" 2
eventually "the respawn keeps the override" "control status" "^  10.1.1.2:80 +DRAINED "
check "only the other real server gets traffic" "$(answering)" "^rs2 $"
kill $(cat /tmp/$name.p)
eventually "the daemon stops" "is_gone $name" gone
start_daemon
eventually "a restart keeps the override" "control status" "^  10.1.1.2:80 +DRAINED .*disk"
check "the weight can be overridden" "$(control server 10.0.0.100:80 10.1.1.2:80 weight 5)" "up with weight 5"
check "and is in the table" "$(cat /proc/net/ip_vs)" "0A010102:0050 +Masq +5 "
sed -i '/real_server 10.1.1.2/,/^    }/d' /work/steered_servers.conf
kill -HUP $(cat /tmp/$name.p)
eventually "the override of a removed real server is dropped" "cat /tmp/$name.log" "10.1.1.2:80 of 10.0.0.100:80/tcp is no longer configured; removing its override"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
