"""Checks which unit runs and is enabled after each installation with apt. Run it through run.sh.

On $DISK, /srv/old has the packages of the last release, /srv/new the current ones, and /srv/keepalived.deb is Debian's.
STEPS selects steps by name.
"""

from disk_guest import DiskGuest
from machine import VIP, expect, main, selected

# The address owner is MASTER at once.
CONFIGURATION = f"""
vrrp_instance web {{
    interface eth0
    state MASTER
    priority 255
    virtual_router_id 51
    virtual_ipaddress {{
        {VIP}/24
    }}
}}
"""

UNITS = ("vrrpd", "keepalived")
VRRPD = "/srv/new/vrrpd_*.deb"
VRRPD_KEEPALIVED = "/srv/new/vrrpd-keepalived_*.deb"
RELEASED = "/srv/old/*.deb"


def apt(guest, arguments):
    return guest.run(f"DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Use-Pty=0 {arguments}")


def install(guest, *packages):
    return apt(guest, "install --reinstall --allow-downgrades " + " ".join(packages))


def main_pid(guest, unit):
    return guest.run(f"systemctl show -P MainPID {unit}")


def expect_only(guest, unit):
    enabled = [name for name in UNITS if guest.call(f"systemctl is-enabled {name}")[1] == "enabled"]
    active = [name for name in UNITS if guest.succeeds(f"systemctl is-active {name}")]
    expect(f"only {unit}.service is enabled and active", (enabled, active), ([unit], [unit]))
    guest.wait_for_vip()


def expect_no_restart(guest, unit, *packages):
    pid = main_pid(guest, unit)
    output = install(guest, *packages)
    expect_only(guest, unit)
    expect("no restart happens or is announced", (main_pid(guest, unit), "Restarting" in output), (pid, False))


def start_vrrpd_service(guest):
    install(guest, VRRPD)
    guest.run("systemctl enable --now vrrpd")


def installation_beside_vrrpd_service(guest):
    start_vrrpd_service(guest)
    output = install(guest, VRRPD_KEEPALIVED)
    expect_only(guest, "keepalived")
    expect("the restart is announced", "Restarting vrrpd as keepalived.service" in output, True)
    expect("the change at boot is announced", "Disabling vrrpd.service" in output, True)
    expect("the old name is rejected at once", guest.succeeds("systemctl stop vrrpd"), False)
    expect_no_restart(guest, "keepalived", VRRPD, VRRPD_KEEPALIVED)


def installation_with_another_configuration_file(guest):
    guest.run("mv /etc/keepalived/keepalived.conf /etc/keepalived/site.conf &&"
              "echo 'DAEMON_ARGS=\"-f /etc/keepalived/site.conf\"' > /etc/default/keepalived")
    start_vrrpd_service(guest)
    expect_no_restart(guest, "vrrpd", VRRPD_KEEPALIVED)


def installation_with_keepalived_disabled(guest):
    install(guest, "/srv/keepalived.deb")
    guest.run("systemctl disable --now keepalived")
    start_vrrpd_service(guest)
    expect_no_restart(guest, "vrrpd", VRRPD_KEEPALIVED)


def commands_after_a_migration(guest):
    install(guest, "/srv/keepalived.deb")
    install(guest, VRRPD, VRRPD_KEEPALIVED)
    expect_only(guest, "keepalived")

    pid = main_pid(guest, "keepalived")
    for command in ("stop", "start", "restart", "reload", "reload-or-restart", "disable --now"):
        expect(f"`systemctl {command} vrrpd` fails", guest.succeeds(f"systemctl {command} vrrpd"), False)
    expect("the daemon is unaffected", main_pid(guest, "keepalived"), pid)
    status = guest.call("systemctl status vrrpd")[1]
    expect("the status names the unit to use", "use keepalived.service" in status, True)

    for old, new in (("keepalived", "vrrpd"), ("vrrpd", "keepalived")):
        guest.run(f"systemctl disable --now {old} && systemctl enable --now {new} && systemctl restart {new}")
        expect_only(guest, new)

    install(guest, "/srv/keepalived.deb")
    expect_only(guest, "keepalived")
    expect("a rollback leaves no drop-in", guest.run("systemctl show -P DropInPaths vrrpd keepalived"), "")


def removal_and_reinstallation(guest):
    install(guest, VRRPD, VRRPD_KEEPALIVED)
    expect_only(guest, "keepalived")
    apt(guest, "remove vrrpd-keepalived")
    expect("the removal stops the daemon", guest.has_vip(), False)
    guest.run("systemctl start vrrpd && systemctl enable vrrpd")
    expect_only(guest, "vrrpd")
    expect_no_restart(guest, "vrrpd", VRRPD_KEEPALIVED)


def upgrade_with_both_units_enabled(guest):
    for unit in UNITS:
        install(guest, RELEASED)
        guest.run(f"systemctl enable vrrpd keepalived && systemctl start {unit}")
        expect_no_restart(guest, unit, VRRPD, VRRPD_KEEPALIVED)


def upgrade_of_a_unit_that_is_not_enabled(guest):
    install(guest, RELEASED)
    # systemctl refuses to start vrrpd.service while only keepalived.service is enabled.
    guest.run("systemctl enable vrrpd && systemctl start vrrpd && systemctl disable vrrpd")
    install(guest, VRRPD, VRRPD_KEEPALIVED)
    expect("vrrpd.service keeps running", guest.succeeds("systemctl is-active vrrpd"), True)
    expect("vrrpd.service can be stopped", guest.succeeds("systemctl stop vrrpd"), True)


def upgrade_without_a_control_socket(guest):
    guest.run("printf 'global_defs {\\ncontrol off\\n}\\n' >> /etc/keepalived/keepalived.conf")
    start_vrrpd_service(guest)
    expect("the restart is announced", "Restarting vrrpd.service" in install(guest, VRRPD), True)


STEPS = (
    installation_beside_vrrpd_service,
    installation_with_another_configuration_file,
    installation_with_keepalived_disabled,
    commands_after_a_migration,
    removal_and_reinstallation,
    upgrade_with_both_units_enabled,
    upgrade_of_a_unit_that_is_not_enabled,
    upgrade_without_a_control_socket,
)


def reset(guest):
    """Purges the packages, and restores the configuration."""
    guest.run("""set -e
        dpkg --purge vrrpd-keepalived vrrpd keepalived
        rm -f /etc/systemd/system/multi-user.target.wants/* /etc/default/keepalived
        systemctl daemon-reload
        mkdir -p /etc/keepalived
        cp /srv/keepalived.conf /etc/keepalived/""")


def test(work, _vrrpd):
    guest = DiskGuest(work, 1)
    guest.add_file("/srv/keepalived.conf", CONFIGURATION)
    guest.power_on()
    guest.wait_for_boot()

    steps = {step.__name__: step for step in STEPS}
    for name in selected("STEPS", steps):
        print(f"## {name}", flush=True)
        reset(guest)
        steps[name](guest)


if __name__ == "__main__":
    main(test)
