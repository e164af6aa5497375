# Runs examples/directors-dr.conf, with real servers that are set up as the example describes. The sorry server answers
# when all of them are down, and the second director takes over from the first.

ip link add lan type bridge
ip link set lan up
hosts cl d1 d2 rs1 rs2 sorry
lan lan cl 10.0.0.9 eth0
place=0
for host in d1 d2; do
    place=$((place + 1))
    lan lan $host 10.0.0.$place eth0
done
place=10
for host in rs1 rs2 sorry; do
    place=$((place + 1))
    lan lan $host 10.0.0.$place eth0
    ip netns exec $host sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
    ip -n $host address add 10.0.0.100/32 dev lo
    serve $host
done

director d1 directors-dr.conf node1
eventually "the first director holds the VIP" "ip -n d1 -o address" "10.0.0.100/24"
director d2 directors-dr.conf node2
eventually "both real servers get traffic" answers "rs1 rs2"
kill $(ip netns pids rs1) $(ip netns pids rs2)
eventually "without them, clients reach the sorry server" answers "^sorry $"
serve rs2
eventually "a recovered real server replaces the sorry server" answers "^rs2 $"
kill $(cat /tmp/$name-d1.p)
eventually "the other director takes over" "ip -n d2 -o address" "10.0.0.100/24"
eventually "the second director balances" answers "^rs2 $"
kill $(cat /tmp/$name-d2.p)
eventually "the first has stopped" "is_gone $name-d1" gone
eventually "the second stops" "is_gone $name-d2" gone
