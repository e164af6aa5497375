#!/usr/bin/python3 -B
"""Tests vrrpd-selinux on a pair in enforcing mode. tests/packages/selinux.sh prepares the disk and runs this script."""

from concurrent.futures import ThreadPoolExecutor

from files import FILES, SCRIPTS
from machine import HOST, VIP, expect, main, start_etcd
from node import Node
from real_server import start_real_server

MONITORS = ["nrpe_t", "zabbix_agent_t", "snmpd_t"]
# The guest's other packages are not in rpm's database.
INSTALL = "rpm -i --nodeps /usr/share/vrrpd-selinux-*.rpm"
RELOAD_AND_UPGRADE = "systemctl reload vrrpd && vrrpd upgrade"
ROUTER = "/var/lib/neutron/ha_confs/router"


def run_on(nodes, command):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda node: node.run(command), nodes))


def state_changes(node):
    return node.run("journalctl --sync && journalctl -o cat -u vrrpd | grep -E 'Entering (BACKUP|FAULT)'")


def restart_with(configuration, master, backup):
    run_on([master, backup], f"systemctl stop vrrpd keepalived && cd /etc/keepalived && cp {configuration} keepalived.conf")
    run_on([master, backup], "systemctl start vrrpd")
    wait_for_master(master, backup)


def wait_for_master(master, backup):
    master.wait_for_vip()
    backup.wait_for_vip(is_held=False)


def test_without_module(node):
    node.run("systemctl start vrrpd")
    node.wait_for_vip()
    expect("without the module, the daemon is unconfined", node.domains(), {"unconfined_service_t"})
    for domain in MONITORS:
        status, output = node.call_from(domain, "vrrpd status --check")
        expect(f"{domain} is denied, and the error names SELinux ({output})", (status, "SELinux" in output), (3, True))
    expect("these denials are logged", bool(node.take_denials()), True)


def test_installation(master, backup):
    before = state_changes(master)
    outputs = run_on([master, backup], INSTALL)
    expect("only a running daemon needs a restart", ["stays unconfined" in output for output in outputs], [True, False])
    master.run(RELOAD_AND_UPGRADE)
    expect("a reload and an upgrade keep the domain", master.domains(), {"unconfined_service_t"})
    expect("the installation has not cost the VIP", (master.has_vip(), state_changes(master)), (True, before))


def test_units(master, backup):
    master.run("systemctl restart vrrpd")
    backup.run("systemctl start keepalived")
    wait_for_master(master, backup)
    expect("both units confine the daemon", master.domains() | backup.domains(), {"keepalived_t"})
    for domain in MONITORS:
        status, output = master.call_from(domain, "vrrpd status --check")
        expect(f"{domain} gets the status ({output})", status, 0)
    master.run("systemctl stop vrrpd")
    wait_for_master(backup, master)
    backup.run("systemctl reload keepalived && kill -KILL $(cat /run/keepalived.pid)")
    backup.eventually("keepalived.service cleans up after SIGKILL", "systemctl is-failed keepalived")
    backup.wait_for_vip(is_held=False)


def test_features(master, backup):
    run_on([master, backup], "systemctl start dbus")
    master.run("systemctl start snmpd")
    restart_with("features.conf", master, backup)
    for description, command in {
        "the VIP is on a VMAC": f"ip address show vrrp.51 | grep -F {VIP}/",
        "the real server is up": f"ipvsadm -Ln | grep -F {HOST}:80",
        "the BFD session is up": "vrrpd status | grep -iE '^peer +up'",
        "a notify script is confined": "grep :keepalived_t: /run/keepalived/confined",
        "one in /usr/libexec/keepalived is not": "grep :keepalived_unconfined_script_t: /run/keepalived/unconfined",
        "the FIFO has the state": "timeout 10 grep -m 1 MASTER /run/keepalived/states",
        "D-Bus has the state": "busctl get-property org.keepalived.Vrrp1 /org/keepalived/Vrrp1/Instance/eth0/51/IPv4 "
                               "org.keepalived.Vrrp1.Instance State | grep Master",
        "SNMP has the state": "snmpget -v2c -c public 127.0.0.1 1.3.6.1.4.1.9586.100.5.2.3.1.4.1 | grep 'INTEGER: 2'",
        "the history is stored": "test -s /var/lib/vrrpd/history && vrrpd why",
        "a dump is written": "kill -USR1 $(cat /run/keepalived.pid) && test -s /tmp/keepalived.data",
    }.items():
        master.eventually(description, command)

    master.run(RELOAD_AND_UPGRADE)
    for leave, come_back in [
        ("vrrpd maintenance on web", "vrrpd maintenance off web"),
        ("touch /etc/keepalived/unhealthy", "rm /etc/keepalived/unhealthy"),
        ("echo 1 > /run/keepalived/weight", "echo 0 > /run/keepalived/weight"),
    ]:
        master.run(leave)
        wait_for_master(backup, master)
        master.run(come_back)
        wait_for_master(master, backup)


def test_cluster(master, backup):
    run_on([master, backup], "setsebool keepalived_connect_any on")
    restart_with("cluster.conf", master, backup)
    master.eventually("the nodes poll each other", "vrrpd nodes")
    master.run("test -e /run/scratch && vrrpd switchover web")
    wait_for_master(backup, master)
    backup.eventually("the lease and the service have moved", "test -e /run/scratch")
    master.run("vrrpd switchover web --back")
    run_on([master, backup], "systemctl stop vrrpd && setsebool keepalived_connect_any off")


def test_haproxy_pair(master, backup):
    run_on([master, backup], "setsebool keepalived_connect_any on && systemctl start haproxy")
    restart_with("pair.conf", master, backup)
    master.eventually("the client probe passes", "vrrpd status | grep 'verified by node2'")
    for command in "maintenance on", "maintenance off":
        output = master.run(f"vrrpd {command} --all")
        expect(f"`{command}` is verified ({output})", "verified by" in output, True)

    master.run("systemctl stop haproxy")
    wait_for_master(backup, master)
    master.eventually("the other node answers", "vrrpd status | grep 'served by node2'")
    run_on([master, backup], "systemctl stop vrrpd haproxy && setsebool keepalived_connect_any off")


def test_neutron(node):
    # openstack-selinux has the transition from neutron_t, which keepalived needs too.
    node.run("semodule -i /usr/share/openstack/*.cil")
    node.run("ip netns add router && ip -n router link add eth0 up type veth peer name peer && "
             "ip -n router link set peer up && ip -n router address add 198.51.100.1/24 dev eth0")
    start = f"ip netns exec router keepalived -P -f {ROUTER}/keepalived.conf -p {ROUTER}.pid -r {ROUTER}.pid-vrrp"
    status, output = node.call_from("neutron_t", start)
    expect(f"neutron_t starts the daemon ({output})", status, 0)
    node.eventually("the router holds the VIP", f"ip -n router address | grep -F {VIP}/")
    expect("its daemon is confined", node.domains(), {"keepalived_t"})
    node.run(f"vrrpd reload -r {ROUTER}.pid-vrrp && vrrpd status -r {ROUTER}.pid-vrrp")
    expect("neutron_t stops the daemon", node.call_from("neutron_t", f"kill $(cat {ROUTER}.pid)"), (0, ""))
    node.eventually("the router has released the VIP", f"! pgrep keepalived && ! ip -n router address | grep -F {VIP}/")


def test_removal(master, stopped):
    master.run("cd /etc/keepalived && cp basic.conf keepalived.conf && systemctl start vrrpd")
    master.wait_for_vip()
    before = state_changes(master)
    outputs = run_on([master, stopped], "rpm -e vrrpd-selinux")
    expect("only a confined daemon keeps the module", ["stays loaded" in output for output in outputs], [True, False])
    master.run(RELOAD_AND_UPGRADE)
    expect("the removal has not cost the VIP", (master.has_vip(), state_changes(master)), (True, before))
    expect("otherwise the module is removed", "vrrpd" in stopped.run("semodule -l"), False)
    expect("and so is the label", stopped.run("stat -c %C /usr/sbin/vrrpd").split(":")[2], "bin_t")


def test_failed_installation(node):
    node.run("mount --bind -o ro /var/lib/selinux /var/lib/selinux")
    expect("a failure to load the module is reported", "cannot load the module" in node.call(INSTALL)[1], True)
    expect("and a failure to remove it", "cannot remove the module" in node.call("rpm -e vrrpd-selinux")[1], True)


def test(work, _vrrpd):
    start_etcd(work)
    start_real_server(80)
    master, backup = nodes = [Node(work, 1), Node(work, 2)]
    for node in nodes:
        for path, text in FILES.items():
            node.add_file(path, text)
        for path, text in SCRIPTS.items():
            node.add_file(path, text).chmod(0o755)
        node.power_on()
    for node in nodes:
        node.wait_for_boot()
        node.enforce()

    test_without_module(master)
    test_installation(master, backup)
    test_units(master, backup)
    test_features(master, backup)
    test_cluster(master, backup)
    test_haproxy_pair(master, backup)
    test_neutron(backup)
    test_removal(master, backup)
    test_failed_installation(backup)
    expect("both nodes are still enforcing", run_on(nodes, "getenforce"), ["Enforcing"] * 2)
    expect("the module has left nothing denied", master.take_denials() + backup.take_denials(), [])


main(test)
