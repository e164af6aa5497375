# Two load balancers with IPVS, HTTP checks and BFD: a real server fails and recovers, the master is reloaded and upgraded,
# and then it is killed.

ip link add outer type bridge
ip link add inner type bridge
ip link set outer up
ip link set inner up
hosts cl d1 d2 rs1 rs2
lan outer cl 10.0.0.9 eth0
for place in 1 2; do
    lan outer d$place 10.0.0.$place eth0
    lan inner d$place 10.1.0.$place eth1
    ip netns exec d$place sysctl -qw net.ipv4.ip_forward=1
    lan inner rs$place 10.1.0.1$place eth0
    ip -n rs$place route add default via 10.1.0.100
    serve rs$place
done

# A script without an interpreter line, which glibc runs with the shell and musl does not.
echo 'echo "$1" >> /tmp/pair.notified' > /notify
echo 'grep -E "^(Uid|Gid|Groups)" /proc/self/status | xargs > /tmp/pair.identity' > /identify
chmod 755 /notify /identify
# The original system calls of 32-bit ARM would truncate these IDs to 16 bits.
echo other:x:70001:70002::/:/bin/sh >> /etc/passwd
printf 'other:x:70002:\nextra:x:70003:other\n' >> /etc/group
# The intervals allow for an emulated CPU on a loaded host.
cat > /pair.conf << 'END'
global_defs {
    script_user root
    enable_script_security
    vrrp_version 3
    vrrp_rt_priority 10
    vrrp_no_swap
}
bfd_instance peer {
    @d1 neighbor_ip 10.1.0.2
    @d2 neighbor_ip 10.1.0.1
    min_rx 1000
    min_tx 1000
    multiplier 10
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    @d1 state MASTER
    @d1 priority 150
    @d2 priority 100
    advert_int 10
    virtual_ipaddress {
        10.0.0.100/24
        10.1.0.100/24 dev eth1
    }
    @d1 notify_master "/notify d1"
    @d2 notify_master "/notify d2"
    @d2 notify_backup /identify other
}
virtual_server 10.0.0.100 80 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    delay_loop 2
    real_server 10.1.0.11 80 {
        HTTP_GET {
            connect_timeout 20
            url {
                path /
                regex "rs1"
            }
        }
    }
    real_server 10.1.0.12 80 {
        HTTP_GET {
            connect_timeout 20
            url {
                path /
                regex "rs2"
            }
        }
    }
}
END

# on HOST ARGUMENT...: runs vrrpd with the files of that host's daemon.
on() {
    host=$1
    shift
    ip netns exec $host vrrpd -f /pair.conf -i $host -p /run/$host.p -r /run/$host.r -c /run/$host.c -b /run/$host.b "$@"
}
addresses() { ip -n $1 -o address show dev eth0; }

on d1 -n -l -D > /tmp/pair-d1.log 2>&1 &
eventually "the first node holds the VIP" "addresses d1" "10.0.0.100/24"
on d2 -n -l -D > /tmp/pair-d2.log 2>&1 &
eventually "the second node is the backup" "on d2 status" "web +BACKUP"
eventually "the BFD session is up" "on d1 status" "peer +(UP|Up|up)"
eventually "the notify script has run" "cat /tmp/pair.notified" "^d1$"
eventually "a script gets its user and groups" "cat /tmp/pair.identity" "^Uid:( 70001){4} Gid:( 70002){4} Groups:.* 70003$"
check "the VRRP process has its real-time priority" "$(cut -d ' ' -f 40,41 /proc/$(cat /run/d1.r)/stat)" "^10 2$"
eventually "both real servers get traffic" answers "rs1 rs2"

echo "out of service" > /tmp/pair-rs1/index.html
eventually "a real server that fails its HTTP check gets no traffic" answers "^rs2 $"
echo rs1 > /tmp/pair-rs1/index.html
eventually "it gets traffic again after it recovers" answers "rs1 rs2"

check "--signum has glibc's number" "$(vrrpd --signum=JSON)" "^36$"
kill -36 $(cat /run/d1.p)
eventually "that signal writes the JSON dump" "cat /tmp/keepalived.json" '"iname": ?"web"'
check "the master reloads" "$(on d1 reload 2>&1; echo "status $?")" "^status 0$"
check "the master upgrades" "$(on d1 upgrade 2>&1; echo "status $?")" "^status 0$"
# A system call that a filter blocks would be a problem.
for host in d1 d2; do
    eventually "$host has no problem" "on $host status --check" "^OK"
done
check "there was no failover" "$(grep -c d2 /tmp/pair.notified)" "^0$"
echo "$name: note: $(grep -ls '^Seccomp:.2' /proc/[0-9]*/status | wc -l) processes have a seccomp filter"

ip -n d1 link set eth0 down
ip -n d1 link set eth1 down
kill -KILL $(ip netns pids d1)
eventually "the second node takes over" "addresses d2" "10.0.0.100/24"
eventually "the second node balances" answers "rs1 rs2"
kill $(cat /run/d2.p)
eventually "the second node removes its IPVS table when it stops" "ip netns exec d2 wc -l /proc/net/ip_vs" "^3 "
