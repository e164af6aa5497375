# `vrrpd doctor` reports real servers that clients cannot use and UDP flows that cannot move, until each is repaired.
# shellcheck shell=sh

# shellcheck source=../real_servers.sh
. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
files=/tmp/${name:?}

# virtual_server SERVICE KIND PROTOCOL REAL_SERVER...: prints a virtual server whose checks always pass.
virtual_server() {
    printf 'virtual_server %s {\nlb_algo rr\nlb_kind %s\nprotocol %s\n' "$1" "$2" "$3"
    shift 3
    printf 'real_server %s 80 {\nMISC_CHECK {\nmisc_path /bin/true\n}\n}\n' "$@"
    echo '}'
}

# doctor [FILE]: prints the report and its exit status.
doctor() {
    daemon doctor -f "${1:-$files.conf}" 2>&1
    echo "status $?"
}

# Opens eight connections to each TCP virtual server, and then runs `doctor`.
connect_and_report() {
    (
        for _ in 1 2 3 4 5 6 7 8; do
            ask 10.0.0.100 80 1 &
            ask fd00::100 80 1 &
            ask 10.0.0.100 81 1 &
        done
        wait
    ) > /dev/null 2>&1
    doctor
}

real_server_count() { ipvsadm -Ln | grep -c Masq; }

{
    printf 'virtual_server_group web {\n10.0.0.100 81\n}\n'
    virtual_server "10.0.0.100 80" NAT TCP 10.1.1.2 10.1.2.2
    virtual_server "fd00::100 80" NAT TCP fd00:1::2 fd00:2::2
    virtual_server "group web" NAT TCP 10.1.1.2 10.1.2.2
    virtual_server "10.0.0.100 514" NAT UDP 10.1.1.2 10.1.2.2
} > "$files.conf"
daemon -n -l -D -f "$files.conf" -p "$files.p" -r "$files.r" -c "$files.c" > "$files.log" 2>&1 &
eventually "the table is complete" real_server_count "^8$"

report=$(doctor)
check "UDP flows would stay on a failed server" "$report" "warning.udp-flows-stuck.* 10.0.0.100:514 "
eval "$(echo "$report" | sed -n 's/^ *try: //p')"
check "the command repairs that, and unused real servers are no finding" "$(doctor)" "^status 0"

ip -n rs2 route del default
ip -n rs2 -6 route del default
eventually "a real server without replies is an error" connect_and_report "error.no-replies.* 10.1.2.2:80 .* 10.0.0.100:80 "
eventually "with IPv6 too" connect_and_report "error.no-replies.*fd00:2::2.:80 "
eventually "in a group too" connect_and_report "error.no-replies.* 10.1.2.2:80 .* group web "
check "the healthy real server is not named" "$(doctor | grep -cE '10.1.1.2|fd00:1::2')" "^0$"
ip -n rs2 route add default via 10.1.2.1
ip -n rs2 -6 route add default via fd00:2::1
eventually "a default route through the load balancer repairs it" connect_and_report "^status 0"

ip route add 10.9.0.0/24 via 10.1.3.2
ip route add fd00:9::/64 via fd00:3::2
{
    virtual_server "10.0.0.100 80" DR TCP 10.1.1.2 10.9.0.2
    virtual_server "fwmark 6" DR TCP fd00:1::2 fd00:9::2
} > "$files-direct.conf"
report=$(doctor "$files-direct.conf")
check "direct routing fails behind a router" "$report" "error.real-server-off-link.* 10.9.0.2 .* 10.1.3.2"
check "with a firewall mark and IPv6 too" "$report" "error.real-server-off-link.* fd00:9::2 .* fd00:3::2"
check "the real servers on the link are no finding" "$report" "^2 errors, 0 warnings"
sed 's/lb_kind DR/lb_kind NAT/' "$files-direct.conf" > "$files-nat.conf"
check "NAT may cross a router" "$(doctor "$files-nat.conf")" "^status 0"

kill "$(cat "$files.p")"
eventually "it stops" "is_gone $name" gone
