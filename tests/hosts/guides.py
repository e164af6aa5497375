"""Follows the procedures of the guides on the tutorial's pair, with the commands and lines that the pages show.

    ROOTFS=/ PYTHONPATH=tests/guest [SCENARIO=REGEX] [PROCEDURE=REGEX] python3 tests/hosts/guides.py PATH_TO_VRRPD
"""

import os
import re
import time
from functools import partial

import emergencies
from machine import HOST, Failure, expect, host, main, start_etcd, wait_for
from manual import Section
from node import Node
from runner import run_scenarios, select_scenarios
from tutorial_pair import CONFIGURATION, tutorial_pair

CHANGES = "guides/changing-the-configuration.md"
CHECKS = "guides/health-checks.md"
FAILOVER = "guides/failover.md"
MAINTENANCE = "guides/maintenance.md"
MONITORING = "guides/monitoring.md"
SECURITY = "guides/security.md"
SERVICES = "guides/services.md"
SPLIT_BRAIN = "guides/split-brain.md"
SECOND_VIP = "192.0.2.101"


def edit_and_reload(pair, edit):
    """Calls `edit(node)` and reloads, first on the backup. The VIP must stay on lb1, and no request may fail."""
    def reloads():
        for node in pair.hosts:
            edit(node)
            node.run("vrrpd reload")

    pair.expect_no_move(reloads)


def run_as_shown(node, section, command):
    section.expect_output(command, node.run(section.quoted(command)))


def patching(pair):
    steps = Section(MAINTENANCE, "Patching each node")

    def commands():
        run_as_shown(pair.lb1, steps, 'vrrpd maintenance on --all --reason "new kernel"')
        run_as_shown(pair.lb1, steps, "vrrpd maintenance off --all")

    pair.expect_no_failure(commands)


def manual_failover(pair):
    steps = Section(MAINTENANCE, "Moving a VIP to the other node (manual failover)")
    short_form = emergencies.section("Moving the VIP, or moving it back")
    short_form.quoted("vrrpd switchover web")
    short_form.quoted("vrrpd switchover --back web")

    def commands():
        run_as_shown(pair.lb1, steps, "vrrpd switchover web")
        pair.lb1.wait_for_status(steps.quoted("web does not preempt after a switchover"))
        pair.lb1.run(steps.quoted("vrrpd switchover --back web"))

    pair.expect_no_failure(commands)
    pair.wait_until_served_by(pair.lb1)


def restarting(pair):
    steps = Section(MAINTENANCE, "Restarting vrrpd")
    short_form = emergencies.section("Restarting vrrpd on the master")

    def commands():
        for node in pair.hosts:
            for command in "vrrpd maintenance on --all", "systemctl restart vrrpd", "vrrpd maintenance off --all":
                short_form.quoted(command)
                node.run(steps.quoted(command))

    pair.expect_no_failure(commands)
    pair.wait_until_served_by(pair.lb1)


def previewing(pair):
    pair.lb1.replace("priority 250", "priority 200")
    run_as_shown(pair.lb1, Section(CHANGES, "Previewing and applying a change"), "vrrpd reload --dry-run")


def renumbering_a_vip(pair):
    adding = Section(CHANGES, "Adding a VIP")
    addresses = adding.block("virtual_ipaddress")
    edit_and_reload(pair, lambda node: node.edit(r"^ *virtual_ipaddress \{[^}]*\}\n", addresses))
    pair.wait_until_answered_by(pair.lb1, SECOND_VIP)

    def removal():
        for node in pair.hosts:
            node.delete_lines("192.0.2.100/24")
            node.replace(f"{Section(CHANGES, 'Removing a VIP').quoted('client_probe')} http://192.0.2.100/",
                         f"client_probe http://{SECOND_VIP}/")
            node.run("vrrpd reload")

    pair.expect_no_move(removal, SECOND_VIP)
    expect("the old VIP is gone", pair.lb1.run("ip -o address show to 192.0.2.100"), "")


def preparing_a_third_node(pair):
    steps = Section(CHANGES, "Adding a node")
    for node in pair.hosts:
        node.edit(r"^ *@vrrpd nodes .*\n", steps.code("nodes"))
        node.run("vrrpd reload")

    third = pair.lb2.configuration().replace(steps.quoted("priority 240"), steps.quoted("priority 230"))
    pair.lb2.node.write("/root/lb3.conf", third)
    files = f"lb1={CONFIGURATION} lb2={CONFIGURATION} /root/lb3.conf"
    order = pair.lb2.run(f"vrrpd check --cluster --deny warnings {files}")
    expect("lb3 is last in the election", re.findall(r"lb\d", order), ["lb1", "lb2", "lb3"])


def changing_a_shared_setting(pair):
    steps = Section(CHANGES, "Changing settings that must match on all nodes")

    def commands():
        pair.lb2.run(steps.quoted("vrrpd maintenance on --all"))
        for node in pair.hosts:
            node.replace("version 3", "version 2")
            node.replace("advert_int 0.1", "advert_int 1")
            node.add_to_instance(Section(CHANGES, "Changing the password").block("authentication"))
            node.run(steps.quoted("vrrpd reload"))
        time.sleep(5)
        pair.lb2.wait_for_status(r"BACKUP .* 192\.0\.2\.1 \(250\)")
        pair.lb2.run(steps.quoted("vrrpd maintenance off --all"))

    pair.expect_no_move(commands)


def probing_a_url(pair):
    line = Section(CHECKS, "Checking a port or URL").code("probe").strip()
    expect("the guide shows the line of the tutorial's pair", line in pair.lb1.configuration(), True)


def move_probe_into_script(node):
    shared = Section(CHECKS, "Sharing a check with keepalived")
    node.delete_lines("probe")
    node.add_above_instance(shared.block("vrrp_script haproxy"))
    node.add_to_instance(shared.block("track_script"))


def running_a_weighted_script(pair):
    steps = Section(CHECKS, "Running a check script")
    weights = Section(CHECKS, "Choosing between FAULT and a weight")
    script = steps.quoted("/etc/keepalived/check-page.sh")

    def add_check(node):
        node.install_script(script, steps.code("#!/bin/sh"))
        node.add_above_instance(steps.block("vrrp_script page"))
        node.add_to_instance("track_script {\npage\n}")

    edit_and_reload(pair, add_check)
    pair.lb1.wait_for_status("page +PASSING")
    edit_and_reload(pair, lambda node: node.add_to("vrrp_script page", weights.quoted("weight -60")))

    pair.lb1.install_script(script, "#!/bin/sh\nexit 1\n")
    pair.wait_until_answered_by(pair.lb2)
    pair.lb1.wait_for_status(r"{} \({}\)".format(*re.search(r"priority (\d+) instead of (\d+)", weights.text).groups()))


def tracking_a_process(pair):
    steps = Section(CHECKS, "Tracking an interface or process")

    def add_tracking(node):
        node.add_above_instance(steps.block("vrrp_track_process haproxy"))
        node.add_to_instance(steps.block("track_process"))

    edit_and_reload(pair, add_tracking)
    pair.lb1.run("systemctl stop haproxy")
    pair.lb1.wait("fault")


def monitoring(pair):
    run_as_shown(pair.lb1, Section(MONITORING, "Adding a Nagios or Icinga check"), "/usr/sbin/vrrpd status --check")

    line = Section(MONITORING, "Viewing the web page").code("metrics").replace("192.0.2.1:", "0.0.0.0:")
    edit_and_reload(pair, lambda node: node.add_to("global_defs", line))
    expect("lb2 serves metrics", "vrrpd_up 1" in pair.lb1.run("curl -sS http://192.0.2.2:9165/metrics"), True)


def paging(pair):
    steps = Section(MONITORING, "Sending alerts to a pager or webhook")
    test = Section(MONITORING, "Testing the alerts")

    def add_script(node):
        node.install_script(steps.quoted("/usr/local/bin/page"), steps.code("#!/bin/sh"))
        node.add_to("global_defs", steps.code("notify_alert"))

    edit_and_reload(pair, add_script)
    pair.lb2.run(test.quoted("systemctl stop vrrpd"))
    wait_for("lb1 raises the alert", lambda: test.code("ALERT") in pair.lb1.run(test.quoted("journalctl -t page")))


def create_key(pair, section, name):
    create, _copy = section.commands(name)
    pair.lb1.run(create)
    pair.lb2.node.run(f"umask 077; cat > /etc/keepalived/{name}", pair.lb1.run(f"cat /etc/keepalived/{name}"))


def signing_advertisements(pair):
    steps = Section(SECURITY, "Enabling auth_hmac")
    create_key(pair, steps, "key1")
    edit_and_reload(pair, lambda node: node.add_to_instance(steps.block("auth_hmac")))
    edit_and_reload(pair, lambda node: node.replace("mode receive-only", steps.quoted("mode permissive")))
    edit_and_reload(pair, lambda node: node.delete_lines("mode"))

    steps = Section(SECURITY, "Rotating a key")
    create_key(pair, steps, "key2")
    edit_and_reload(pair, lambda node: node.add_to(" *auth_hmac", steps.quoted("key 2 file:/etc/keepalived/key2")))
    edit_and_reload(pair, lambda node: node.replace("active_key 1", steps.quoted("active_key 2")))
    edit_and_reload(pair, lambda node: node.delete_lines(steps.quoted("key 1")))


def permitting_operators(pair):
    steps = Section(SECURITY, "Letting operators run commands")
    pair.lb2.run("useradd alice; " + steps.quoted("groupadd operators && usermod -aG operators alice"))
    pair.lb2.attempt("runuser -u alice -- vrrpd reload")
    pair.lb2.add_to("global_defs", steps.quoted("@vrrpd control_group operators"))
    pair.lb2.run("vrrpd reload")
    pair.lb2.run("runuser -u alice -- vrrpd reload")


def preventing_failback(pair):
    steps = Section(FAILOVER, "Preventing failback")

    def add_keyword(node):
        node.add_to_instance(steps.quoted("nopreempt"))
        move_probe_into_script(node)

    edit_and_reload(pair, add_keyword)
    pair.lb1.run(steps.quoted("systemctl restart vrrpd"))
    pair.wait_until_served_by(pair.lb2)
    pair.lb2.run(steps.quoted("vrrpd switchover web"))
    pair.wait_until_served_by(pair.lb1)


def running_active_active(pair):
    steps = Section(FAILOVER, "Running active/active with two VIPs")

    def add_instance(node):
        copy = "vrrp_instance web2" + node.original.partition("vrrp_instance web")[2]
        copy = copy.replace("virtual_router_id 51", steps.quoted("virtual_router_id 52"))
        copy = copy.replace(".100", ".101").replace("::100", "::101")
        node.append(copy.replace("@lb1", "@lb2").replace("@^lb1", "@^lb2"))

    edit_and_reload(pair, add_instance)
    pair.wait_until_answered_by(pair.lb2, SECOND_VIP)


def adding_a_second_path(pair):
    steps = Section(SPLIT_BRAIN, "Adding a second path")
    host(f"ip link add eth1 netns {pair.lb1.node.unshare.pid} type veth peer eth1 netns {pair.lb2.node.unshare.pid}")
    for number, node in enumerate([pair.lb1, pair.lb2], start=1):
        node.run(f"ip address add 198.51.100.{number}/24 dev eth1; ip link set eth1 up")
        node.run("ufw allow in on eth1 to 224.0.0.18")

    def commands():
        keywords = "|".join(steps.quoted(keyword) for keyword in ("version", "advert_int", "priority"))
        for node in pair.hosts:
            lines = re.findall(rf"^[^#\n]*\b(?:{keywords})\b.*\n", node.original, re.MULTILINE)
            heartbeat = steps.block("vrrp_instance heartbeat").replace("    priority 150\n", "".join(lines))
            node.append(steps.block("vrrp_sync_group both") + heartbeat)
            node.run(steps.quoted("vrrpd reload"))
        pair.lb1.wait("master", "heartbeat")
        pair.wait_until_served_by(pair.lb1)

    pair.expect_no_failure(commands)
    pair.lb1.run("systemctl stop haproxy")
    pair.wait_until_answered_by(pair.lb2)


def pinging_the_gateway(pair):
    steps = Section(SPLIT_BRAIN, "Using the gateway as a tie-breaker")

    def add_check(node):
        node.add_above_instance(steps.block("vrrp_script gateway"))
        node.add_to_instance(steps.block("track_script"))

    edit_and_reload(pair, add_check)
    host(f"ip link set {pair.lb1.node.name} nomaster")
    pair.lb1.wait("fault")
    host(f"ip link set {pair.lb1.node.name} master lan")


def disabling_a_node_with_a_file(pair):
    steps = Section(SPLIT_BRAIN, "Disabling a node with a file")

    def add_file(node):
        node.add_above_instance(steps.block("track_file standby"))
        node.add_to_instance(steps.block("track_file"))

    edit_and_reload(pair, add_file)
    pair.lb1.run(steps.quoted("echo 1 > /run/standby"))
    pair.wait_until_answered_by(pair.lb2)
    pair.lb1.run(steps.quoted("echo 0 > /run/standby"))
    pair.wait_until_served_by(pair.lb1)


def remove_what_a_takeover_excludes(node, steps):
    node.delete_lines(steps.quoted("drain_connections"))
    node.edit(rf"(client_probe .*) {steps.quoted('failover')}$", r"\1")


def using_a_lease(pair):
    steps = Section(SPLIT_BRAIN, "Using an etcd lease")
    applying = Section(SERVICES, "Changing an instance that has services or a lease")
    start_etcd(pair.lb1.node.directory)
    for node in pair.hosts:
        # The test has one etcd member, without TLS.
        node.append(re.sub(r"etcd https:.*\n.*ca_file.*", f"etcd http://{HOST}:2379", steps.block("vrrp_takeover web")))
        remove_what_a_takeover_excludes(node, steps)
        move_probe_into_script(node)
        node.run(applying.quoted("vrrpd -t"))

    for command in applying.commands("maintenance on web"):
        pair.lb2.run(command)
    for command in applying.commands("--force --release"):
        pair.lb1.run(command)
    pair.lb2.wait_for_status(r"BACKUP .* 192\.0\.2\.1 \(250\)")
    pair.lb2.run(applying.quoted("vrrpd maintenance off web"))
    pair.wait_until_served_by(pair.lb1)
    expect("the VIP has a lifetime", "forever" in pair.lb1.run("ip -o address show to 192.0.2.100"), False)


def starting_a_service_with_the_vip(pair):
    steps = Section(SERVICES, "Starting services with the VIP")
    for node in pair.hosts:
        node.append(steps.block("vrrp_service proxy") + steps.block("vrrp_takeover web"))
        node.add_to_instance(f"{steps.quoted('state BACKUP')}\n{steps.quoted('nopreempt')}")
        node.delete_lines(steps.quoted("probe"))
        remove_what_a_takeover_excludes(node, steps)
        node.run(steps.quoted("systemctl disable haproxy"))
        node.run(steps.quoted("vrrpd -t"))
    edit_and_reload(pair, lambda _: None)
    pair.lb2.wait_for_status("STOPPED")

    pair.lb1.run(Section(SERVICES, "Moving the services to the other node").quoted("vrrpd switchover web"))
    pair.wait_until_answered_by(pair.lb2)
    pair.lb1.attempt("systemctl is-active haproxy")


SAMPLE = [emergencies.stopping_automatic_moves, emergencies.ending_a_drain, manual_failover, previewing, probing_a_url,
          starting_a_service_with_the_vip]
REMAINDER = [emergencies.split_brain, emergencies.forcing_the_vip_off, emergencies.refused_end_of_maintenance,
             emergencies.broken_check, emergencies.broken_probe, emergencies.rejected_reload, emergencies.dead_daemon,
             emergencies.keeping_a_returning_node_off, emergencies.switchover_hold,
             patching, restarting, renumbering_a_vip, preparing_a_third_node,
             changing_a_shared_setting, running_a_weighted_script, tracking_a_process, monitoring, paging,
             signing_advertisements, permitting_operators, preventing_failback, running_active_active,
             pinging_the_gateway, disabling_a_node_with_a_file, using_a_lease, adding_a_second_path]


def follow(procedures, nodes):
    failed = []
    with tutorial_pair(nodes) as pair:
        for procedure in procedures:
            if not re.search(os.environ.get("PROCEDURE", ""), procedure.__name__):
                continue
            print(f"### {procedure.__name__}", flush=True)
            pair.reset()
            try:
                procedure(pair)
            except Failure as error:
                print(f"FAILED: {error}", *(node.run("vrrpd status || true") for node in pair.hosts), sep="\n")
                failed.append(procedure.__name__)
    expect("no procedure failed", failed, [])


def sample(nodes):
    follow(SAMPLE, nodes)


def remainder(nodes):
    follow(REMAINDER, nodes)


def test(work, vrrpd):
    host("ip address add 2001:db8::fe/64 dev lan nodad")
    run_scenarios(select_scenarios([sample, remainder]), work, partial(Node, vrrpd=vrrpd), node_count=2)


if __name__ == "__main__":
    main(test)
