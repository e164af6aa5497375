# If the kernel lacks a virtual server's scheduler, the instance with its VIP must not attract the traffic.

. /real_servers.sh
real_servers
log() { cat /tmp/$name.log; }

rm -f $(find /lib/modules -name 'ip_vs_fo.ko*')
instance() { printf 'vrrp_instance %s {\nvirtual_router_id %s\npriority 255\ninterface rs1\nvirtual_ipaddress {\n%s\n}\n}\n' $1 $2 $3; }
virtual() {
    printf 'virtual_server %s 80 {\nlb_algo %s\nlb_kind NAT\nprotocol TCP\nreal_server 10.1.1.2 80 {\n}\n}\n' $1 $2
}
write() {
    (instance A 51 10.0.0.101 && instance B 52 10.0.0.102 && virtual 10.0.0.101 $1 && virtual 10.0.0.102 rr) > /work/$name.conf
}
addresses() { ip -br address show rs1; }
write fo
daemon -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &
eventually "an instance whose virtual server is rejected logs the reason" log \
    "[(]A[)] Entering FAULT .* Scheduler or persistence engine not found.2. .10.0.0.101:tcp:80."
eventually "the other instance holds its VIP" addresses "10.0.0.102/32"
check "the first instance does not hold its VIP" "$(addresses | grep -c 10.0.0.101)" "^0$"
check "the first instance was never MASTER" "$(log | grep -c '(A) Entering MASTER')" "^0$"
write rr
kill -HUP $(cat /tmp/$name.p)
eventually "it takes its VIP once the kernel accepts the virtual server" addresses "10.0.0.101/32"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
