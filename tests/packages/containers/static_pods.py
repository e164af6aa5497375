"""Static pods in front of two API servers: that of examples/kubernetes, and one that was written for keepalived."""

import json
import time
from pathlib import Path

from control_plane import KUBECTL, MANIFEST, ControlPlane, in_pod, start_kubelet, start_pod
from engine_node import MINIMAL_IMAGE, SHELL_IMAGE, replace
from machine import OBSERVATION_TIME, REPOSITORY, expect, wait_for

POD = (REPOSITORY / "examples/kubernetes/vrrpd.yaml").read_text()
# The test has only two of the example's three nodes.
CONFIGURATION = replace((REPOSITORY / "examples/kubernetes/keepalived.conf").read_text(), " 192.0.2.3:9165", "")
KUBEADM = Path(__file__).parent / "kubeadm"
URL = "https://127.0.0.1:6443/readyz"
SCRIPT = "/etc/keepalived/check_apiserver.sh"
# In seconds: half the time after which kubectl probes an idle connection.
MAX_WATCH_DELAY = 15


def configure(node, configuration):
    """Replaces the file, as an editor does."""
    node.run("cd /etc/keepalived; cat > new; mv new keepalived.conf", configuration)


def install_script(node):
    node.copy(KUBEADM / "check_apiserver.sh", SCRIPT)
    node.run(f"chmod 755 {SCRIPT}")


def wait_for_check(node):
    def has_full_priority():
        result = node.call(in_pod("vrrpd status --json"))
        return result.returncode == 0 and json.loads(result.stdout)["instances"][0]["priority"] == 100

    wait_for(f"the check succeeds on {node.name}", has_full_priority)


def bootstrap(plane, pod, configuration):
    """Starts the pods before the API servers. Afterwards both nodes are healthy, and the second is the master."""
    first, second = plane.nodes
    for node in plane.nodes:
        configure(node, configuration)
        start_pod(node, pod)
        wait_for("the first node has the VIP without any API server", first.has_vip)
    plane.start_api_server(second)
    plane.wait_for_master("the only API server starts", second)

    plane.start_api_server(first)
    wait_for_check(first)


def fails_over(plane):
    first, second = plane.nodes
    plane.kill_api_server(second)
    plane.wait_for_master("the master's API server is killed", first)


def watch_delay(plane, master, backup):
    """Moves the VIP, and returns the seconds until a watch ends, so that its client can reconnect."""
    name = f"watch-{master.name}"
    plane.client.start(name, f"{KUBECTL} get namespaces --watch")
    wait_for("kubectl has listed the namespaces", lambda: "default" in plane.client.log(name))
    plane.client.run(f"{KUBECTL} create namespace {name}")
    wait_for("the watch delivers events", lambda: name in plane.client.log(name))
    # An acknowledgement that is still pending would reach the new master, which would reset the connection.
    time.sleep(1)
    watch = plane.client.daemons[name]
    expect("the watch is open", watch.poll(), None)

    start = time.monotonic()
    master.run(in_pod("vrrpd maintenance on --all"))
    wait_for("the watch has ended", lambda: watch.poll() is not None)
    delay = time.monotonic() - start

    plane.wait_for_master("the master enters maintenance", backup)
    master.run(in_pod("vrrpd maintenance off --all"))
    master.wait_for(in_pod("vrrpd wait kubernetes backup"))
    return delay


def pod_with_probe(nodes):
    plane = ControlPlane(nodes)
    first, second = plane.nodes
    bootstrap(plane, POD, CONFIGURATION)
    second.run(in_pod("vrrpd status --check"))
    expect("vrrpd uses its unprivileged user", second.call("pgrep --uid 61112").returncode, 0)
    # The kubelet ignores unknown fields. No controller runs that would create the account.
    plane.client.run(f"{KUBECTL} -n kube-system create serviceaccount default")
    plane.client.run(f"{KUBECTL} create --dry-run=server --validate=strict -f -", POD)

    fails_over(plane)
    plane.start_api_server(second)
    wait_for_check(second)
    time.sleep(OBSERVATION_TIME)
    expect("a recovered node does not take the VIP back", second.has_vip(), False)

    delay = watch_delay(plane, first, second)
    expect(f"with reset_connections, a watch ends with the move ({delay:.1f} s)", delay < MAX_WATCH_DELAY, True)
    configure(second, replace(CONFIGURATION, "@vrrpd reset_connections", ""))
    second.run(in_pod("vrrpd reload"))
    delay = watch_delay(plane, second, first)
    expect(f"after a reload without it, a watch hangs ({delay:.1f} s)", delay > MAX_WATCH_DELAY, True)
    for node in plane.nodes:
        expect(f"no liveness probe restarted {node.name}'s container", node.run("ls /var/log/pods/*/*").split(), ["0.log"])

    # The kubelet could otherwise restart the container before the backup takes over.
    first.stop("kubelet")
    first.kill_container()
    wait_for("the backup has taken over", second.has_vip)
    expect("a killed container leaves the VIP", first.has_vip(), True)
    start_kubelet(first)
    plane.wait_for_master("the kubelet restarts the container", second)
    wait_for_check(first)

    second.run(f"rm {MANIFEST}")
    plane.wait_for_master("the master's manifest is removed", first)


def pod_with_script(nodes):
    plane = ControlPlane(nodes)
    for node in plane.nodes:
        install_script(node)
    configuration = replace(CONFIGURATION, f"@vrrpd probe {URL}", "")
    configuration = replace(configuration, f"/usr/bin/curl -fsk -o /dev/null {URL}", SCRIPT)
    bootstrap(plane, replace(POD, MINIMAL_IMAGE, SHELL_IMAGE), configuration)
    fails_over(plane)


def pod_of_kubeadm(nodes):
    plane = ControlPlane(nodes)
    first, second = plane.nodes
    pod = replace((KUBEADM / "keepalived.yaml").read_text(), "image: localhost/keepalived:2", f"image: {SHELL_IMAGE}")
    configuration = (KUBEADM / "keepalived.conf").read_text()
    configure(first, configuration)
    configure(second, replace(replace(configuration, "MASTER", "BACKUP"), "priority 101", "priority 100"))
    for node in plane.nodes:
        install_script(node)
        plane.start_api_server(node)
        start_pod(node, pod)
    plane.wait_for_master("the pods start", first)

    plane.kill_api_server(first)
    plane.wait_for_master("the master's API server is killed", second)
    plane.start_api_server(first)
    plane.wait_for_master("that API server recovers", first)
