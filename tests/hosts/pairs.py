"""Runs the four pairs of examples/ under the real systemd, with clients of both address families.

    ROOTFS=/ PYTHONPATH=tests/guest [SCENARIO=REGEX] [ROUNDS=N] python3 tests/hosts/pairs.py PATH_TO_VRRPD

The first node has the rules for nftables, and the second those for ufw. haproxy_pair.py runs those for firewalld.
"""

import contextlib
import os
import socket
import statistics
import subprocess
import time
from functools import partial

import pair_events as events
from dns_load import resolves_over_udp
from example_pair import (
    BACKENDS,
    CONFIGURATION,
    DIRECTORY,
    DNS,
    HAPROXY,
    NGINX,
    TCP,
    VIPS,
    booted_pair,
    commands_in,
    running_pair,
)
from load import longest_outage
from machine import REPOSITORY, VIP, expect, host, main, wait_for
from manual import from_manual
from node import Node
from playbook import Playbook
from prometheus import fired_alerts, prometheus, wait_until_scraped
from runner import run_scenarios, select_scenarios
from tcp_load import network_behind_nat, process, waiting_clients

ROUNDS = int(os.environ.get("ROUNDS", "3"))
# In seconds: the limits that the READMEs state.
FAILURE_LIMIT = 0.6
PROBE_LIMIT = 10
RESET_LIMIT = 12
LISTED_AGE = 6
# The releases whose files the changelog converts.
VERSION_1_2 = "0757ba81"
VERSION_2_0 = "27faaa65"


def outage_of(pair, failure, needs_backend=False):
    """Returns for how long clients get no answer after `failure`, which is then repaired."""
    with contextlib.ExitStack() as repair:
        def fail():
            repair.enter_context(failure(pair))
            pair.backup.wait("master")
            pair.wait_until_answered()

        outage = longest_outage(fail, pair.requests(needs_backend))
    pair.wait_until_settled()
    return outage


def expect_probe_ends_outage(pair, failure):
    outage = outage_of(pair, failure, needs_backend=True)
    expect(f"the client probe ends {failure.__name__} in time ({outage:.1f} s)", outage <= PROBE_LIMIT, True)


def log_lines(node):
    logs = f"journalctl --quiet --unit {node.example.service}; cat /var/log/nginx/*.log || true"
    return len(node.run(logs).splitlines())


def expect_quiet_logs(pair):
    before = [log_lines(node) for node in pair.nodes]
    time.sleep(3)
    expect("the checks and probes write nothing to the service's log", [log_lines(node) for node in pair.nodes], before)


def sample(example, nodes):
    with running_pair(example, nodes) as pair:
        expect_quiet_logs(pair)
        if example is DNS:
            answered = [resolves_over_udp(VIP, name) for name in ("www.example.org", "www.example.net")]
            expect("only the exempted zones need no DNSSEC signatures", answered, [True, False])
        expect_probe_ends_outage(pair, events.master_loses_backends)


def playbook(example, nodes):
    targets = [node.ipv4.replace("/24", ":9165") for node in nodes]
    with running_pair(example, nodes, has_metrics=True) as pair, prometheus(targets):
        wait_until_scraped(2)
        pair.expect_no_failure(Playbook(pair).patch)
        expect("the playbook fires no alert", fired_alerts(), [])


def planned_events(example, nodes):
    with running_pair(example, nodes) as pair:
        for event in (events.reboot_backup, events.reboot_master, events.restart_daemons,
                      events.reload_service_in_maintenance):
            pair.expect_no_failure(event)

        # The READMEs of the other pairs name what their services close in a reload.
        excused = {"haproxy": (), "nginx": ("keep_alive",), "dns": ("udp", "tcp"), "tcp": ()}[example.name]
        failures = pair.failures_during(events.reload_service)
        unexpected = {kind: count for kind, count in failures.items() if count > 1 or not kind.startswith(excused)}
        expect(f"a plain reload fails no other request ({failures})", unexpected, {})

        for hiccup in events.flap_link, events.freeze_master:
            failures = pair.failures_during(hiccup)
            broken = {kind: count for kind, count in failures.items() if not kind.startswith("udp")}
            expect(f"no TCP connection breaks in {hiccup.__name__}", broken, {})


def log(node):
    return node.run("journalctl --unit vrrpd --output cat")


def failures(example, nodes):
    with running_pair(example, nodes) as pair:
        for failure in events.power_loss, events.pulled_cable, events.service_crash, events.service_hang:
            outage = statistics.median(outage_of(pair, failure) for _ in range(ROUNDS))
            expect(f"{failure.__name__} is short ({outage:.2f} s)", outage <= FAILURE_LIMIT, True)
        expect_probe_ends_outage(pair, events.firewall_drops_clients)

        takeovers = log(pair.backup).count("Entering MASTER STATE")
        with events.host_rule(f"ip daddr {{ {', '.join(BACKENDS)} }} drop"):
            wait_for("the own tests are compared", lambda: "no backup passes its own test" in log(pair.master))
        pair.wait_until_answered()
        expect("without any backend, the VIPs do not move", log(pair.backup).count("Entering MASTER STATE"), takeovers)


def accepts(address, port, source=""):
    try:
        socket.create_connection((address, port), timeout=1, source_address=(source, 0) if source else None).close()
    except OSError:
        return False
    return True


def variants(example, nodes):
    """Follows the README's options for a site without IPv6 and with a lossy link, and then runs keepalived."""
    with booted_pair(example, nodes) as pair:
        for node in pair.nodes:
            node.run("sysctl net.ipv6.conf.all.disable_ipv6=1")
            node.run_in_copy(example.inline_command("sed -i /VIP6/d"))
            node.run_in_copy(example.inline_command("sed -i 's/advert_int"))
        pair.set_up()
        pair.expect_no_failure(events.restart_daemons, vips=[VIP])

        for node in pair.nodes:
            node.run("systemctl stop vrrpd; sysctl net.ipv6.conf.all.disable_ipv6=0")
            node.node.copy(example.directory / "keepalived.conf", CONFIGURATION)
            if "KEEPALIVED" in os.environ:
                node.node.copy(os.environ["KEEPALIVED"], "/usr/sbin/keepalived")
            node.run("systemd-run --unit peer /usr/sbin/keepalived --dont-fork")
        pair.master.node.wait_for(f"ip -o address show dev eth0 to {VIP} | grep .")
        pair.master.run("systemctl stop peer")
        pair.backup.node.wait_for(f"ip -o address show dev eth0 to {VIP} | grep .")
        wait_for("the VIP answers after keepalived's failover", lambda: example.reaches_backend(VIP))


def tcp_waiting_clients(nodes):
    with running_pair(TCP, nodes) as pair, network_behind_nat() as behind_nat:
        paths = ["", behind_nat]
        commands = [f"exec {path} {command}" for path in paths for vip in VIPS
                    for command in waiting_clients(vip).values()]

        def count_open():
            listings = (f"{path} ss -Htn state established dst [{vip}]" for path in paths for vip in VIPS)
            return len(subprocess.check_output("; ".join(listings), shell=True).splitlines())

        for failure in events.power_loss, events.pulled_cable:
            with contextlib.ExitStack() as stack:
                for command in commands:
                    stack.enter_context(process(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                                stderr=subprocess.DEVNULL))
                wait_for("all clients are connected", lambda: count_open() == len(commands))
                time.sleep(LISTED_AGE)
                expect("all clients wait", count_open(), len(commands))

                failed_at = time.monotonic()
                stack.enter_context(failure(pair))
                wait_for("all clients are reset", lambda: count_open() == 0)
                delay = time.monotonic() - failed_at
                expect(f"{failure.__name__} ends all connections in time ({delay:.1f} s)", delay <= RESET_LIMIT, True)
            pair.wait_until_settled()


def tls(example, nodes):
    with running_pair(example, nodes) as pair:
        site = nodes[0].directory / "site.pem"
        host(f"openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=www.example.com -keyout - > {site} 2> /dev/null")
        pair.master.run(HAPROXY.commands("Adding TLS")[0])
        pair.backup.run_in_copy(HAPROXY.inline_command("sh ufw.sh 443"))
        for node in pair.backup, pair.master:
            node.node.copy(site, f"{DIRECTORY}/site.pem")
            node.run_in_copy(example.commands("Adding TLS")[-1])

        def final_url(vip):
            address = f"[{vip}]" if ":" in vip else vip
            command = ["curl", "--silent", "--location", "--cacert", site, "--output", "/dev/null", "--connect-to",
                       f"::{address}:", "--write-out", "%{http_code} %{url_effective}", "http://www.example.com/"]
            return subprocess.run(command, text=True, capture_output=True, check=False).stdout

        for command in "switchover", "switchover --back":
            wait_for("port 80 redirects", lambda: {final_url(vip) for vip in VIPS} == {"200 https://www.example.com/"})
            output = pair.master.run(f"vrrpd {command} web")
            expect(f"the client probe verifies `{command}` through TLS", "verified by" in output, True)
        pair.wait_until_settled()


def interrupted_playbook(nodes):
    with running_pair(HAPROXY, nodes) as pair:
        pair.expect_no_failure(Playbook(pair).fail_and_continue)


def haproxy_details(nodes):
    with running_pair(HAPROXY, nodes, has_metrics=True) as pair:
        pair.master.run("sed -i 's/policy drop/policy accept/' /etc/nftables.conf; nft -f /etc/nftables.conf")
        reachable = [accepts("192.0.2.1", 9165, source) for source in ("", BACKENDS[0])]
        expect("with a policy of accept, only the listed sources reach the metrics", reachable, [True, False])

        pair.expect_no_failure(add_ipv6_instance)

        pair.master.run("sed -i 's/maxconn 10000/maxconn 5/' /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
        with contextlib.ExitStack() as stack:
            def is_full():
                stack.enter_context(socket.create_connection((VIP, 80)))
                return pair.master.node.call("curl --silent --max-time 0.5 127.0.0.1").returncode != 0

            wait_for("HAProxy has reached its limit", is_full)
            time.sleep(1)
            expect("the health check passes at maxconn", "check_failed" in pair.master.problems(), False)


def add_ipv6_instance(pair):
    """Follows the guide's section "Adding an IPv6 VIP", with an address that the pair does not have yet."""
    instance = from_manual("guides/failover.md", r"^   (vrrp_instance web6 \{\n(?:    .*\n)+   \}\n)")
    for node, priority in (pair.master, 150), (pair.backup, 100):
        text = instance.replace("priority 150", f"priority {priority}").replace("::100", "::101")
        node.node.run(f"cat >> {CONFIGURATION}", text)
        node.run("vrrpd reload")
    pair.backup.run("vrrpd wait web6 verified")
    expect("only lb1 is MASTER", [node.states() for node in pair.nodes], [["master"] * 2, ["backup"] * 2])
    expect("the new VIP answers", pair.example.answers("2001:db8::101"), True)


def set_up_released_files(pair, commit):
    def git(*arguments):
        return subprocess.check_output(["git", "-C", pair.example.directory, *arguments], text=True)

    for name in git("ls-tree", "--name-only", commit).split():
        file = pair.example.directory / name
        if file.is_file() and not file.is_symlink():
            for node in pair.nodes:
                node.node.write(f"{DIRECTORY}/{name}", git("show", f"{commit}:./{name}"))
    pair.set_up()


def conversion(example, nodes):
    with booted_pair(example, nodes) as pair:
        set_up_released_files(pair, VERSION_2_0)
        pair.expect_no_failure(convert)
        pair.expect_no_failure(events.restart_daemons)


def conversion_from_vrrp_2(nodes):
    with booted_pair(HAPROXY, nodes) as pair:
        set_up_released_files(pair, VERSION_1_2)
        pair.expect_no_failure(convert, vips=[VIP])
        pair.expect_no_failure(events.restart_daemons)


def convert(pair):
    begin, install, end = commands_in(REPOSITORY / "docs/CHANGELOG.md", "Converting the files of a pair")
    if pair.example is not HAPROXY:
        install = install.splitlines()[0]

    pair.backup.run(begin)
    for node in pair.backup, pair.master:
        node.copy_example()
        node.run_in_copy(install)
    if pair.example is HAPROXY:
        pair.backup.run_in_copy("sh ufw.sh")
        pair.master.run_in_copy("cp nftables.nft /etc/nftables-pair.nft && nft -f /etc/nftables.conf")
    wait_for("lb1 has its priority", lambda: "MASTER 250" in pair.backup.run("vrrpd nodes || true"))
    pair.backup.run(end)


def for_each_example(function, examples):
    for example in examples:
        scenario = partial(function, example)
        scenario.__name__ = f"{example.name}_{function.__name__}"
        yield scenario


def test(work, vrrpd):
    scenarios = [interrupted_playbook, haproxy_details, conversion_from_vrrp_2, tcp_waiting_clients]
    for function in sample, playbook, planned_events, failures, variants:
        scenarios.extend(for_each_example(function, [HAPROXY, NGINX, DNS, TCP]))
    scenarios.extend(for_each_example(conversion, [HAPROXY, NGINX, DNS]))
    scenarios.extend(for_each_example(tls, [HAPROXY, NGINX]))
    host("ip address add 2001:db8::fe/64 dev lan nodad")
    run_scenarios(select_scenarios(scenarios), work, partial(Node, vrrpd=vrrpd), node_count=2)


if __name__ == "__main__":
    main(test)
