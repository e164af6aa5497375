# A link that loses three packets in ten, between two daemons. A backup may claim when it has heard nothing for its
# master-down time, and at no other moment.

ip netns add f
ip netns add g
ip -n f link add eth0 type veth peer name eth0 netns g
ip -n f address add 10.0.0.1/24 dev eth0
ip -n g address add 10.0.0.2/24 dev eth0
for end in f g; do
    ip -n $end link set lo up
    ip -n $end link set eth0 up
done
# What node g hears of node f.
ip netns exec g tcpdump -lnttqi eth0 src 10.0.0.1 and proto 112 > /tmp/g.heard 2> /dev/null &

# Half a second is long beside the delays of an emulated processor: two adverts lost make a gap of 1.5 s, three of 2 s,
# and the backup waits 1.8 s.
instance="version 3
advert_int 0.5
interface eth0
virtual_ipaddress {
10.0.0.100/24
}"
start f "priority 200
$instance"
eventually "node f serves" "ip -n f -o address" "10.0.0.100/24"
start g "priority 100
$instance"
eventually "node g is its backup" "cat /tmp/g.log" "Entering BACKUP STATE"
sleep 2
check "node g leaves the address to it" "$(grep -c 'Entering MASTER STATE' /tmp/g.log)" "^0$"

for end in f g; do
    ip netns exec $end tc qdisc add dev eth0 root netem loss 30%
done
sleep 40
# Whatever chance brought, one silence is long enough.
for end in f g; do
    ip netns exec $end tc qdisc change dev eth0 root netem loss 100%
done
sleep 4
heard=$(wc -l < /tmp/g.heard)
for end in f g; do
    ip netns exec $end tc -s qdisc show dev eth0 > /tmp/$end.dropped
    ip netns exec $end tc qdisc del dev eth0 root
done
check "adverts were lost" "$(cat /tmp/f.dropped)" "dropped [1-9][0-9]"

# How many of the two have the address: node f, node g.
serving() {
    echo $(ip -n f -o address | grep -c 10.0.0.100) $(ip -n g -o address | grep -c 10.0.0.100)
}
eventually "node f alone serves in the end" serving "^1 0$"
more() { [ $(wc -l < /tmp/g.heard) -gt $heard ] && echo yes; }
eventually "the end of that silence is on record" more yes
claims=$(grep -c 'Entering MASTER STATE' /tmp/g.log)
silences=$(awk 'last && $1 - last > 1.8 { count++ } { last = $1 } END { print count + 0 }' /tmp/g.heard)
echo "$name: node g claimed $claims times after $silences silences of more than its master-down time"
check "a silence was long enough" "$silences" "^[1-9]"
check "node g claims when it must and not otherwise" "$claims" "^$silences$"
check "node f never gave way" "$(grep -c 'Entering BACKUP STATE' /tmp/f.log)" "^1$"
stop f
stop g
