# Two daemons on a link with 30 % packet loss. The BACKUP must become MASTER exactly when it has received no advert for
# its master-down interval.

ip link add lan type bridge
ip link set lan up
hosts f g
lan lan f 10.0.0.1 eth0
lan lan g 10.0.0.2 eth0
# Record the adverts that node g receives from node f.
ip netns exec g tcpdump -lnttqi eth0 src 10.0.0.1 and proto 112 > /tmp/g.received 2> /dev/null &

# An interval of 0.5 s is long compared with the delays of a guest. Two lost adverts make a gap of 1.5 s and three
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

# The loss has a fixed pattern, so that every run tests the same gaps. Of 40 adverts, node f loses one, two, three,
# two and four in a row. `@nh,72,8` is the protocol field of the IP header.
nft -f - << 'END'
table bridge loss {
    counter sent {
    }
    counter lost {
    }
    chain forward {
        type filter hook forward priority 0
        iifname f-eth0 ether type ip @nh,72,8 112 counter name sent \
            numgen inc mod 40 { 2, 4, 5, 10, 11, 12, 20, 21, 28, 29, 30, 31 } counter name lost drop
        iifname g-eth0 ether type ip @nh,72,8 112 numgen inc mod 3 0 drop
    }
}
END
eventually "the pattern is complete" "nft list counter bridge loss sent" "packets [4-9][0-9]"
check "adverts were lost" "$(nft list counter bridge loss lost)" "packets [1-9][0-9]"
nft insert rule bridge loss forward drop
eventually "node g takes over when all adverts are lost" "ip -n g -o address" "10.0.0.100/24"
received=$(wc -l < /tmp/g.received)
nft delete table bridge loss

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
