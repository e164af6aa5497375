"""An SSH server for a node that runs systemd. `systemctl start ssh.socket` starts it."""

UNITS = {
    "ssh.socket": "[Socket]\nListenStream=0.0.0.0:22\nAccept=yes\n",
    "ssh@.service": "[Service]\nExecStart=-/usr/sbin/dropbear -i -r /etc/host-key\nStandardInput=socket\n",
}


def install_ssh_server(node):
    node.run("dropbearkey -t ed25519 -f /etc/host-key")
    for unit, text in UNITS.items():
        node.write(f"/etc/systemd/system/{unit}", text)
