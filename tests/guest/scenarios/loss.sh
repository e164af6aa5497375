# Two daemons on a link with 30 % packet loss. The BACKUP must become MASTER exactly when it has received no advert for
# its master-down interval.

ip netns add f
ip netns add g
ip -n f link add eth0 type veth peer name eth0 netns g
ip -n f address add 10.0.0.1/24 dev eth0
ip -n g address add 10.0.0.2/24 dev eth0
for end in f g; do
    ip -n $end link set lo up
    ip -n $end link set eth0 up
done
# Record the adverts that node g receives from node f.
ip netns exec g tcpdump -lnttqi eth0 src 10.0.0.1 and proto 112 > /tmp/g.received 2> /dev/null &

# An interval of 0.5 s is long compared with the delays of an emulated CPU. Two lost adverts make a gap of 1.5 s and three
# make one of 2 s, while the master-down interval is 1.8 s.
instance="version 3
advert_int 0.5
interface eth0
virtual_ipaddress {
10.0.0.100/24
}"
start f "priority 200
$instance"
eventually "node f holds the VIP" "ip -n f -o address" "10.0.0.100/24"
start g "priority 100
$instance"
eventually "node g is its backup" "cat /tmp/g.log" "Entering BACKUP STATE"
sleep 2
check "node g does not become MASTER" "$(grep -c 'Entering MASTER STATE' /tmp/g.log)" "^0$"

for end in f g; do
    ip netns exec $end tc qdisc add dev eth0 root netem loss 30%
done
sleep 40
# Force at least one gap that is long enough, whatever the random loss was.
for end in f g; do
    ip netns exec $end tc qdisc change dev eth0 root netem loss 100%
done
sleep 4
received=$(wc -l < /tmp/g.received)
for end in f g; do
    ip netns exec $end tc -s qdisc show dev eth0 > /tmp/$end.dropped
    ip netns exec $end tc qdisc del dev eth0 root
done
check "adverts were lost" "$(cat /tmp/f.dropped)" "dropped [1-9][0-9]"

# Prints whether node f and node g hold the VIP, as 0 or 1 each.
holders() {
    echo $(ip -n f -o address | grep -c 10.0.0.100) $(ip -n g -o address | grep -c 10.0.0.100)
}
eventually "only node f holds the VIP in the end" holders "^1 0$"
more() { [ $(wc -l < /tmp/g.received) -gt $received ] && echo yes; }
eventually "the advert after the forced gap is recorded" more yes
claims=$(grep -c 'Entering MASTER STATE' /tmp/g.log)
silences=$(awk 'last && $1 - last > 1.8 { count++ } { last = $1 } END { print count + 0 }' /tmp/g.received)
echo "$name: node g claimed $claims times after $silences silences of more than its master-down time"
check "a silence was long enough" "$silences" "^[1-9]"
check "node g became MASTER once per gap" "$claims" "^$silences$"
check "node f stayed MASTER" "$(grep -c 'Entering BACKUP STATE' /tmp/f.log)" "^1$"
stop f
stop g
