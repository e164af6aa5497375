# `no_accept` on a director is reported exactly if it cuts off the clients of a virtual server. It does not on a kernel
# without nftables, or if vrrpd's rules come after IPVS.
# shellcheck shell=sh

# shellcheck source=../real_servers.sh
. /real_servers.sh
real_servers
serve rs1 80
files=/tmp/${name:?}

# configure LINE: writes the configuration, with LINE in `global_defs`.
configure() {
    cat > "$files.conf" << END
global_defs {
    $1
}
vrrp_instance web {
    interface cl
    virtual_router_id 51
    no_accept
    virtual_ipaddress {
        10.1.3.100/32
    }
}
virtual_server 10.1.3.100 80 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.1.2 80 {
    }
}
END
}

request() { echo "page: $(ask 10.1.3.100 80)"; }
status() { daemon -r "$files.r" status --check; }

configure ""
daemon -n -l -D -f "$files.conf" -p "$files.p" -r "$files.r" -c "$files.c" > "$files.log" 2>&1 &
eventually "the node is MASTER" status "master=1"

if nft add table ip test 2> /dev/null; then
    eventually "the problem is reported" status "^CRITICAL - vip_blocked web"
    check "the client is cut off" "$(request)" "^page: $"
    configure "nftables_priority 150"
    daemon -r "$files.r" reload
fi
eventually "the client is served" request "^page: rs1$"
eventually "there is no problem" status "^OK"

kill "$(cat "$files.p")"
eventually "it stops" "is_gone $name" gone
