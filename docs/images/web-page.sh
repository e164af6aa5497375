#!/bin/bash
# Retakes web-page.png: the web page of lb1, after its HAProxy has stopped and lb2 has taken over. Needs root.
#
#   [VRRPD=BINARY] docs/images/web-page.sh
#
# Without VRRPD it builds vrrpd.
set -euo pipefail
export VRRPD=${VRRPD:+$(realpath "$VRRPD")}
cd "$(dirname "$0")/../.."
. tests/setup/common.sh

url=http://192.0.2.1:9165/
# In pixels. A narrower window gets the layout for phones. The height must end between two cards.
size=1100,792

if [ "${1:-}" != --in-namespaces ]; then
    [ "$EUID" = 0 ] || fail "this script needs root"
    tests/setup/install-packages.sh chromium-headless-shell fonts-dejavu-core haproxy iproute2 curl
    if [ -z "$VRRPD" ]; then
        cargo build --release --locked --bin vrrpd
        VRRPD=$target/release/vrrpd
    fi
    # All processes, interfaces and temporary files disappear with these namespaces.
    exec unshare --net --pid --fork --kill-child --mount-proc docs/images/web-page.sh --in-namespaces
fi

# start_node NAME ADDRESS PRIORITY
start_node() {
    local name=$1 address=$2 priority=$3
    mkdir "$name"
    ip netns add "$name"
    ip link add "$name" up master lan type veth peer name eth0 netns "$name"
    ip -n "$name" address add "$address/24" dev eth0
    ip -n "$name" link set eth0 up
    ip -n "$name" link set lo up

    cat > "$name/haproxy.cfg" << END
frontend web
    mode http
    timeout client 5s
    bind :80
    monitor-uri /health
END
    cat > "$name/keepalived.conf" << END
global_defs {
    fast_handover
    metrics $address:9165
    nodes 192.0.2.1:9165 192.0.2.2:9165
}
vrrp_script haproxy {
    probe http://127.0.0.1/health
    weight -60
    fall 2
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    priority $priority
    client_probe http://192.0.2.100/health
    virtual_ipaddress {
        192.0.2.100/24
    }
    track_script {
        haproxy
    }
}
END
    ip netns exec "$name" haproxy -D -f "$name/haproxy.cfg" -p "$name/haproxy.pid"
    # The node's directory becomes its /run.
    STATE_DIRECTORY=/run ip netns exec "$name" unshare --uts --mount \
        sh -ec "hostname $name; mount --bind $name /run; exec \"\$VRRPD\" -n -l -G -f /run/keepalived.conf" &
}

# shows TEXT...: whether page.html contains every TEXT.
shows() {
    local text
    for text; do grep -qF "$text" page.html || return 1; done
}

wait_for_page() {
    local deadline=$((SECONDS + 30))
    until curl --silent --noproxy '*' --max-time 5 "$url" > page.html && shows "$@"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "the page of lb1 does not show: $*"
        sleep 0.2
    done
}

# Process 1 ignores signals that it does not handle.
trap 'exit 1' INT TERM
mount -t tmpfs -o mode=755 tmpfs /run
cd /run
ip link add lan up type bridge mcast_snooping 0
ip address add 192.0.2.254/24 dev lan
start_node lb1 192.0.2.1 150
start_node lb2 192.0.2.2 100
wait_for_page "web is served by lb1 (verified by lb2), with lb2 as standby"

kill "$(cat lb1/haproxy.pid)"
failover=("web is served by lb2" "MASTER 100" "BACKUP 90" "Health check haproxy failed")
wait_for_page "${failover[@]}"

# Chromium's sandbox does not support root.
HOME=/run TMPDIR=/run chromium-headless-shell --no-sandbox --no-proxy-server --hide-scrollbars \
    --window-size="$size" --screenshot=page.png --dump-dom "$url" > page.html 2> chromium.log ||
    fail "Chromium failed: $(cat chromium.log)"
shows "${failover[@]}" || fail "the captured page does not show the failover"
cp page.png "$repository/docs/images/web-page.png"
