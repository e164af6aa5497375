# Runs examples/directors-nat.conf: clients are served while a real server fails and recovers, and after a director stops.

ip link add outer type bridge
ip link add inner type bridge
ip link set outer up
ip link set inner up
hosts cl d1 d2 rs1 rs2
lan outer cl 10.0.0.9 eth0
for place in 1 2; do
    lan outer d$place 10.0.0.$place eth0
    lan inner d$place 10.1.0.$place eth1
    ip netns exec d$place sysctl -qw net.ipv4.ip_forward=1
    lan inner rs$place 10.1.0.1$place eth0
    ip -n rs$place route add default via 10.1.0.100
done

serve rs1
serve rs2
director d1 directors-nat.conf node1
eventually "the first director holds the VIP" "ip -n d1 -o address" "10.0.0.100/24"
director d2 directors-nat.conf node2
eventually "both real servers get traffic" answers "rs1 rs2"
kill $(ip netns pids rs1)
eventually "a failed real server gets no traffic" answers "^rs2 $"
serve rs1
eventually "it gets traffic again after it recovers" answers "rs1 rs2"
kill $(cat /tmp/$name-d1.p)
eventually "the other director takes over" "ip -n d2 -o address" "10.0.0.100/24"
eventually "the second director balances" answers "rs1 rs2"
eventually "the first has stopped" "is_gone $name-d1" gone
check "its table is empty" "$(ip netns exec d1 cat /proc/net/ip_vs | wc -l)" "^3$"
kill $(cat /tmp/$name-d2.p)
eventually "the second stops" "is_gone $name-d2" gone
