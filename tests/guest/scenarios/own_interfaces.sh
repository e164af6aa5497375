# ipvlan and VRF: the interfaces that are created, the placement of VIPs and routes, the adverts, and the cleanup.

host a ""
start a "priority 255
interface eth0
use_ipvlan ipv0 10.0.0.51/24
virtual_ipaddress {
10.0.0.100/24
}"
eventually "the virtual address is on the parent" "ip -n a -o address show dev eth0" "10.0.0.100/24"
check "an ipvlan in L2 mode" "$(ip -n a -d link show ipv0)" "ipvlan +mode l2 bridge"
check "it has its address" "$(ip -n a -o address show dev ipv0)" "10.0.0.51/24"
check "it has no IPv6 address" "$(ip -n a -o -6 address show dev ipv0 | wc -l)" "^0$"
eventually "adverts leave from that address" "cat /tmp/a.seen" "10.0.0.51 > 224.0.0.18"
stop a
check "it is gone" "$(ip -n a -o link | grep -c ipv0)" "^0$"

host b "100 101"
start b "priority 255
interface eth0
use_vmac
virtual_ipaddress {
10.0.0.100/24
}"
eventually "the virtual address is on the VMAC" "ip -n b -o address show dev vrrp.51" "10.0.0.100/24"
check "the VMAC is in the VRF" "$(ip -n b link show vrrp.51)" "master vrf100"
check "its route is in the table" "$(ip -n b route show table 100)" "10.0.0.0/24 dev vrrp.51"
eventually "adverts leave with the virtual MAC" "cat /tmp/b.seen" "^00:00:5e:00:01:33 > 01:00:5e:00:00:12"
ip -n b link set eth0 master vrf101
eventually "the VMAC follows its parent" "ip -n b link show vrrp.51" "master vrf101"
eventually "the route follows into the new table" "ip -n b route show table 101" "10.0.0.0/24 dev vrrp.51"
stop b
check "it is gone" "$(ip -n b -o link | grep -c vrrp)" "^0$"

host c "100"
start c "priority 255
vrf vrf100
unicast_src_ip 10.0.0.1
unicast_peer {
10.0.0.2
}
virtual_ipaddress {
10.0.0.100/24 dev eth0
}"
eventually "the virtual address is there" "ip -n c -o address show dev eth0" "10.0.0.100/24"
eventually "adverts are routed in the VRF" "cat /tmp/c.seen" "10.0.0.1 > 10.0.0.2: +(ip-proto-112|VRRP|vrrp)"
stop c
