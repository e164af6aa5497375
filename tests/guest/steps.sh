# Functions for the scenarios. Scenarios run concurrently, each in its own shell, with its name in $name.

# check LABEL TEXT PATTERN: asserts that a line of TEXT matches PATTERN.
check() {
    if echo "$2" | grep -qE -e "$3"; then
        echo "$name: ok: $1"
    else
        echo "$name: FAILED: $1: no /$3/ in:"
        echo "$2"
        echo $name >> /failed
        state > /tmp/$name.state.log 2>&1
    fi
}

# Prints the addresses, neighbours and IPVS tables of the scenario's hosts.
state() {
    for host in $(ip netns list | cut -d ' ' -f 1); do
        echo "== $host"
        ip -n $host -br address
        ip -n $host neigh
        ip netns exec $host ipvsadm -Ln 2> /dev/null | tail -n +4
    done
}

# eventually LABEL COMMAND PATTERN: like check, but retries for a minute, because a guest can be slow.
eventually() {
    deadline=$(($(cut -d . -f 1 /proc/uptime) + 60))
    # Check the output that ended the wait; a second run could give another result.
    until awaited=$($2 2>&1); echo "$awaited" | grep -qE -e "$3" || [ $(cut -d . -f 1 /proc/uptime) -ge $deadline ]; do
        sleep 0.5
    done
    check "$1" "$awaited" "$3"
}

# host NAME TABLES: creates a namespace with eth0 and a VRF for each table, and captures its link in /tmp/NAME.seen.
host() {
    ip netns add $1
    ip netns add $1-link
    ip -n $1 link add eth0 address 02:00:00:00:00:01 type veth peer name far netns $1-link
    ip -n $1 link set lo up
    ip -n $1-link link set far up
    ip -n $1-link address add 10.0.0.2/24 dev far
    for table in $2; do
        ip -n $1 link add vrf$table type vrf table $table
        ip -n $1 link set vrf$table up
    done
    [ -z "$2" ] || ip -n $1 link set eth0 master vrf100
    ip -n $1 address add 10.0.0.1/24 dev eth0
    ip -n $1 link set eth0 up
    ip netns exec $1-link tcpdump -lneqti far > /tmp/$1.seen 2> /dev/null &
}

# lan BRIDGE HOST ADDRESS INTERFACE: connects HOST to BRIDGE.
lan() {
    ip link add $2-$4 type veth peer name $4 netns $2
    ip link set $2-$4 master $1
    ip link set $2-$4 up
    ip -n $2 address add $3/24 dev $4
    ip -n $2 link set $4 up
}

# hosts NAME...: creates a namespace for each name.
hosts() {
    for host; do
        ip netns add $host
        ip -n $host link set lo up
    done
}

# serve HOST: starts a web server on HOST whose only page is the name of the host.
serve() {
    mkdir -p /tmp/$name-$1
    echo $1 > /tmp/$name-$1/index.html
    ip netns exec $1 httpd -f -p 80 -h /tmp/$name-$1 &
}

# director HOST EXAMPLE NODE: starts the daemon as that node of an example, with a health check every second.
director() {
    files=/tmp/$name-$1
    sed 's/delay_loop 5/delay_loop 1/' /examples/$2 > $files.conf
    ip netns exec $1 daemon -n -l -D -i $3 -f $files.conf -p $files.p -r $files.r -c $files.c > $files.log 2>&1 &
}

# Sends five requests from the host `cl` and prints the real servers that answered. The requests are concurrent: `wlc`
# weighs a connection whose close the director missed like 256 closed ones, so sequential requests could all go to the
# other server.
answers() {
    for request in 1 2 3 4 5; do
        (sleep 0.3; printf 'GET / HTTP/1.0\r\n\r\n') | ip netns exec cl timeout 3 nc 10.0.0.100 80 | tail -n 1 &
    done | sort | uniq | tr '\n' ' '
}

# start HOST LINES: starts the daemon on HOST with one instance that has these lines.
start() {
    printf 'vrrp_instance A {\nvirtual_router_id 51\n%s\n}\n' "$2" > /work/$1.conf
    ip netns exec $1 daemon -n -l -D -f /work/$1.conf -p /tmp/$1.p -r /tmp/$1.r -c /tmp/$1.c > /tmp/$1.log 2>&1 &
}

is_gone() {
    [ -e /tmp/$1.p ] || echo gone
}

stop() {
    kill $(cat /tmp/$1.p)
    eventually "$1: it stops" "is_gone $1" gone
}

# Runs the test that booted this guest; see tests/system/harness/guest.rs.
run_test() { sh /words; }
