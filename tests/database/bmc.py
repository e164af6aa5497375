"""A simulated BMC (OpenIPMI's ipmi_sim) for each guest. Powering the chassis off kills the guest."""

import subprocess

from machine import HOST

USER = "vrrpd"
PASSWORD = "secret"

CHASSIS = """#!/bin/sh
cd {directory}
case "$*" in
*"get power"*) if flock --nonblock --shared power true; then echo power:0; else echo power:1; fi ;;
*"set power 0"*) flock --nonblock --shared power true || kill -KILL "$(cat pid)" ;;
esac
"""

LAN = """name "{name}"
set_working_mc 0x20
startlan 1
  addr {host} {port}
  priv_limit admin
  allowed_auths_admin md5
  guid a123456789abcdefa123456789abcdef
endlan
chassis_control "{chassis}"
user 2 true "{user}" "{password}" admin 10 md5
"""

COMMANDS = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
"""


def start_bmc(guest, port):
    """Starts the BMC, and returns the `fence` block for the guest."""
    directory = guest.directory / "bmc"
    directory.mkdir()
    chassis = directory / "chassis"
    chassis.write_text(CHASSIS.format(directory=guest.directory))
    chassis.chmod(0o755)
    lan = LAN.format(name=guest.name, host=HOST, port=port, chassis=chassis, user=USER, password=PASSWORD)
    (directory / "lan.conf").write_text(lan)
    (directory / "commands").write_text(COMMANDS)
    with open(directory / "log", "w") as log:
        subprocess.Popen(["ipmi_sim", "-n", "-c", "lan.conf", "-f", "commands", "-s", "."], cwd=directory,
                         stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    return f"""
    fence {guest.name} {{
        agent fence_ipmilan
        action off
        params {{
            ip {HOST}
            ipport {port}
            lanplus 1
            cipher 3
            username {USER}
            password {PASSWORD}
        }}
    }}"""
