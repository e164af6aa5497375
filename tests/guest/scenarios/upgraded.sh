# `vrrpd upgrade` on a balancer: existing connections survive, new ones are served throughout, and the new binary removes
# what the old one created.

. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
server() {
    printf 'real_server %s 80 {\nTCP_CHECK {\n}\n}\n' $1
}
cat > /work/upgraded.conf << END
global_defs {
    lvs_timeouts tcp 1000
}
virtual_server_group site {
    10.0.0.100 80
}
virtual_server group site {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    $(server 10.1.1.2)
    $(server 10.1.2.2)
}
END
daemon -n -l -D -f /work/upgraded.conf -p /tmp/$name.p -r /run/$name.r -c /tmp/$name.c >> /tmp/$name.log 2>&1 &
control() {
    daemon -r /run/$name.r "$@" 2>&1
    echo "status $?"
}
answering() {
    for request in 1 2 3 4 5; do ask 10.0.0.100 80; done | sort | uniq | tr '\n' ' '
}
eventually "both get traffic" answering "rs1 rs2"
# Keep a connection idle until the upgrade is complete.
{ while [ ! -e /tmp/$name.go ]; do sleep 0.2; done; printf 'GET / HTTP/1.0\r\n\r\n'; sleep 3; } |
    ip netns exec cl nc 10.0.0.100 80 > /tmp/$name.old &
eventually "a client is connected" "cat /proc/net/ip_vs_conn" ESTABLISHED
# Open new connections continuously.
while [ ! -e /tmp/$name.go ]; do [ -n "$(ask 10.0.0.100 80 20)" ] && echo served || echo lost; done > /tmp/$name.asked &
daemon=$(cat /tmp/$name.p)
balancer=$(cat /tmp/$name.c)
check "the upgrade succeeds" "$(control upgrade)" "^status 0"
eventually "a new checker process starts" "grep -c Starting.Healthcheck /tmp/$name.log" 2
check "the main process keeps its pid" "$(cat /tmp/$name.p)" "^$daemon$"
check "the checker process has a new pid" "$([ "$(cat /tmp/$name.c)" = $balancer ] || echo another)" another
touch /tmp/$name.go
eventually "the existing connection is served" "cat /tmp/$name.old" "^rs[12]"
check "every new connection was served" "$(sort /tmp/$name.asked | uniq | tr '\n' ' ')" "^served $"
eventually "both get traffic again" answering "rs1 rs2"

sed -i '/real_server 10.1.2.2/,+3d' /work/upgraded.conf
check "another upgrade reads the changed configuration" "$(control upgrade)" "^status 0"
only_first() { grep -c 'Masq' /proc/net/ip_vs; }
eventually "the removed real server leaves the table" only_first "^1$"
check "the other one gets all" "$(answering)" "^rs1 $"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone
check "the table is empty" "$(grep -c -e TCP -e Masq /proc/net/ip_vs)" "^0$"
