#!/bin/bash
# Lets a daemon live through an ordinary day under callgrind, and keeps what ran in each part of it.
#
#   packaging/order/count.sh PROGRAM FOLDER
#
# PROGRAM is a vrrpd with its symbols. FOLDER gets files of callgrind's, whose names begin with the part: `adverts`,
# `failover`, `reload`, `reading`. Prints the instructions of an advert. Needs root, valgrind, a C compiler and iproute2.
set -euo pipefail

fail() { printf '%s: %s\n' "$0" "$*" >&2; exit 1; }

[ $# -eq 2 ] || fail "which program, and which folder?"
for tool in valgrind cc ip unshare; do
    command -v "$tool" > /dev/null || fail "$tool is needed"
done
# Whatever is started or made from here on ends with this script.
[ $$ -eq 1 ] || exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"
program=$(realpath "$1") out=$(realpath "$2")
mount -t tmpfs run /run
cc -shared -fPIC -o /run/counted.so "$(dirname "$0")/counted.c"
cd /run

ip netns add peer
ip link add eth0 type veth peer name eth0 netns peer
ip address add 10.0.0.1/24 dev eth0
ip -n peer address add 10.0.0.2/24 dev eth0
ip link set eth0 up
ip -n peer link set eth0 up

# configuration PRIORITY [ADDRESS]
configuration() {
    printf '%s\n' 'global_defs {' 'vrrp_version 3' '}' 'vrrp_instance web {' 'interface eth0' 'virtual_router_id 51' \
        "priority $1" 'advert_int 0.1' 'virtual_ipaddress {' 10.0.0.100/24 "${2:-}" '}' '}'
}
# written WORDS FILES
written() {
    for _ in $(seq 300); do
        if grep -qs "$1" $2; then return; fi
        sleep 0.1
    done
    fail "no \"$1\" in $2; the daemon said: $(cat log)"
}
logged() { written "$1" log; }
# What both processes have done since the last time belongs to this part.
part() {
    for process in supervisor worker; do
        kill -URG "${!process}"
        written ^totals: "counted.${!process}.*"
        mv "counted.${!process}".* "$out/$1.$process"
    done
}
# adverts WHICH SYSTEM-CALL
adverts() {
    sleep 10
    part "adverts-$1"
    awk -v which="$1" -v call="cfn=$2" '
        /^cfn=/ { is_it = ($0 == call) }
        /^calls=/ && is_it { adverts += substr($1, 7) }
        /^totals:/ { printf "an advert %s: %d instructions outside the kernel\n", which, $2 / adverts }
    ' "$out/adverts-$1.worker"
}

export VALGRIND_OPTS="-q --vgdb=no --demangle=no --compress-strings=no --callgrind-out-file=/run/counted.%p"
configuration 200 > peer.conf
configuration 100 > own.conf
ip netns exec peer "$program" -nlG -f peer.conf -p peer.pid -r peer-vrrp.pid 2> /dev/null &
peer=$!
COUNTED=$program LD_PRELOAD=/run/counted.so valgrind --tool=callgrind "$program" -nlGD -f own.conf -p pid -r vrrp.pid 2> log &
supervisor=$!
logged 'Startup complete'
worker=$(cat vrrp.pid)
# Until the peer has announced its address for the second time, and so on below.
sleep 6
part failover-backup
adverts heard recvmsg
kill $peer
logged 'Entering MASTER'
sleep 6
part failover-master
adverts sent sendto
configuration 100 10.0.0.101/24 > own.conf
kill -HUP $supervisor
logged 'Reload complete'
part reload
ip link set eth0 down
logged 'Entering FAULT'
part failover-fault
# The process that reads for a reload is killed before callgrind has written anything.
valgrind --tool=callgrind --callgrind-out-file="$out/reading" "$program" -t -f own.conf
