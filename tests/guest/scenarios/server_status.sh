# The output of `vrrpd status`, `why`, `watch` and `wait` for virtual servers while a real server fails and recovers.

. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
cat > /work/server_status.conf << 'END'
global_defs {
    @vrrpd control
}
virtual_server 10.0.0.100 80 {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    quorum 2
    real_server 10.1.1.2 80 {
        TCP_CHECK {
        }
    }
    real_server 10.1.2.2 80 {
        HTTP_GET {
            url {
                path /index.html?password=hidden
                status_code 200
            }
        }
    }
}
END
daemon -n -l -D -f /work/server_status.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &

control() {
    daemon -r /tmp/$name.r "$@" 2>&1
    echo "status $?"
}

eventually "both are up" "control status" "^10.0.0.100:80/tcp +UP .* 2 of 2 .*rr nat"
eventually "status shows a passed check" "control status 10.0.0.100:80" "^  10.1.1.2:80 +UP .*TCP_CHECK 10.1.1.2:80: passed, "
eventually "status --check is OK" "control status --check" "^OK - 1 virtual server .*real_up=2 real_down=0"
sysctl -qw net.ipv4.ip_forward=0
eventually "NAT without forwarding is critical" "control status --check" "^CRITICAL - sysctl_failed .*ip_forward is 0"
sysctl -qw net.ipv4.conf.rs1.forwarding=1 net.ipv4.conf.rs2.forwarding=1
eventually "forwarding on single interfaces suffices" "control status --check" "^OK"
daemon -r /tmp/$name.r watch > /tmp/$name.watched &
watcher=$!
eventually "watch prints the current states first" "cat /tmp/$name.watched" "^10.0.0.100:80/tcp +UP"
silence rs2
eventually "one is down" "control status" "^  10.1.2.2:80 +DOWN .*- .1. +HTTP_GET /index.html: connection refused, "
eventually "the quorum is lost" "control status --check" "^CRITICAL - quorum_lost 10.0.0.100:80/tcp: .*; real_server_down 10.1.2.2:80"
eventually "a monitoring system sees it" "control status --check" "^status 2"
eventually "why shows the cause" "control why 10.0.0.100:80/tcp" "10.1.2.2:80 +UP -> DOWN +check +HTTP_GET /index.html: connection refused"
eventually "watch prints the change" "cat /tmp/$name.watched" "10.1.2.2:80  UP -> DOWN  check  HTTP_GET"
eventually "as JSON too" "control status --json" '"virtual_servers":\[\{"name":"10.0.0.100:80/tcp","state":"down"'
eventually "a misspelt name gets a suggestion" "control why 10.0.0.10:80/tcp" 'did you mean "10.0.0.100:80/tcp"'
check "the query of the URL is hidden" "$(control status --json | grep -c hidden)" "^0"
serve rs2 80
eventually "it is back" "control status --check" "^OK"
eventually "watch prints the recovery" "cat /tmp/$name.watched" "10.0.0.100:80/tcp  DOWN -> UP  quorum"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
kill $watcher
