# An instance on a VLAN, with and without a VMAC: adverts carry the tag, and the instance follows the parent's link state.

# vlan HOST: adds VLAN 100 to the eth0 of HOST.
vlan() {
    ip -n $1 link add link eth0 name eth0.100 type vlan id 100
    ip -n $1 address add 10.1.0.1/24 dev eth0.100
    ip -n $1 link set eth0.100 up
}

host d ""
vlan d
start d "priority 255
interface eth0.100
virtual_ipaddress {
10.1.0.100/24
}"
eventually "the virtual address is on the VLAN" "ip -n d -o address show dev eth0.100" "10.1.0.100/24"
eventually "adverts bear its tag" "cat /tmp/d.seen" "vlan 100.* 10.1.0.1 > 224.0.0.18"
ip -n d link set eth0 down
eventually "without the parent the instance is in FAULT" "cat /tmp/d.log" "Entering FAULT STATE"
held() { ip -n d -o address | grep -c 10.1.0.100; }
eventually "the address is gone" held "^0$"
check "the host's own address stays" "$(ip -n d -o address)" "eth0 +inet 10.0.0.1"
ip -n d link set eth0 up
ip -n d link set eth0.100 up
eventually "the VIP returns with the parent" "ip -n d -o address show dev eth0.100" "10.1.0.100/24"
stop d

host e ""
vlan e
start e "priority 255
interface eth0.100
use_vmac
virtual_ipaddress {
10.1.0.100/24
}"
eventually "a VMAC is created on the VLAN" "ip -n e -o address show dev vrrp.51" "10.1.0.100/24"
eventually "its adverts bear the tag and the virtual MAC" "cat /tmp/e.seen" "^00:00:5e:00:01:33 > .*vlan 100"
stop e
