# Sets up a balancer, two real servers and a client for the scenarios with virtual servers. Usage:
#
#   . /real_servers.sh
#   real_servers
#
# The balancer is the scenario's own network namespace. Every other host is a namespace with a link and a default route to
# the balancer, so that all forwarding methods work:
#
#   rs1  10.1.1.2  fd00:1::2
#   rs2  10.1.2.2  fd00:2::2
#   cl   10.1.3.2  fd00:3::2    the client
#
# The balancer is host .1 on each link and has the VIPs 10.0.0.100 and fd00::100 on the interface `virtual`. Add more with
# `ip address add 10.0.0.101/32 dev virtual`. The IPVS module is left for the program under test to load.

real_servers() {
    ip link set lo up
    sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    ip link add virtual type dummy
    ip link set virtual up
    ip address add 10.0.0.100/32 dev virtual
    ip address add fd00::100/128 dev virtual nodad
    place=0
    for host in rs1 rs2 cl; do
        place=$((place + 1))
        ip netns add $host
        ip link add $host type veth peer name eth0 netns $host
        ip address add 10.1.$place.1/24 dev $host
        ip address add fd00:$place::1/64 dev $host nodad
        ip link set $host up
        ip -n $host link set lo up
        ip -n $host address add 10.1.$place.2/24 dev eth0
        ip -n $host address add fd00:$place::2/64 dev eth0 nodad
        ip -n $host link set eth0 up
        ip -n $host route add default via 10.1.$place.1
        ip -n $host -6 route add default via fd00:$place::1
    done
}

# serve HOST PORT: starts a web server on HOST whose only page is the name of the host.
serve() {
    mkdir -p /tmp/$name.$1
    echo $1 > /tmp/$name.$1/index.html
    ip netns exec $1 httpd -f -p $2 -h /tmp/$name.$1 &
}

# silence HOST: stops every process on HOST.
silence() {
    kill $(ip netns pids $1)
}

# ask ADDRESS PORT [SECONDS]: prints the page that the client gets, or nothing after SECONDS (default 2).
ask() {
    printf 'GET / HTTP/1.0\r\n\r\n' | ip netns exec cl timeout ${3:-2} nc $1 $2 | tail -n 1
}
